package standintest

import "os"

// Version is the version that the fake of server 0.8 reports.
const Version = "0.8.0"

// diskSize and freeDisk are the total and free bytes that the fake reports for its disk, unless LimitDisk was called.
const (
	diskSize = 1 << 40
	freeDisk = 1 << 39
)

func (s *Server) getStats(*conn, *reader) (uint32, []byte) {
	var topics, partitions, segments, messages, size uint64
	streams := s.disk.streams.all()
	for _, st := range streams {
		for _, t := range st.topics.all() {
			topics++
			partitions += uint64(len(t.partitions))
			for _, p := range t.partitions {
				segments += uint64(len(p.segments))
			}
			tSize, tMessages := t.totals()
			size, messages = size+tSize, messages+tMessages
		}
	}
	var w writer
	// The process ID changes with each start, as that of a real server does.
	w.u32(uint32(os.Getpid()) + s.starts)
	w.u32(0)      // CPU of the process
	w.u32(0)      // of the machine
	for range 7 { // memory used, in all and available; run and start time; read and written
		w.u64(0)
	}
	w.u64(size)
	w.u32(uint32(len(streams)))
	w.u32(uint32(topics))
	w.u32(uint32(partitions))
	w.u32(uint32(segments))
	w.u64(messages)
	w.u32(uint32(len(s.sessions.clients)))
	w.u32(0) // consumer groups
	for _, text := range []string{"stand-in", "", "", "", versions[s.options.Build]} {
		w.string32(text)
	}
	w.u32(8000) // the version as a number
	w.u32(0)    // cache metrics
	w.u32(1)    // threads
	free, total := s.disk.space()
	w.u64(free)
	w.u64(total)
	if s.options.Build.is010() {
		w.u64(64)      // open files
		w.u64(1 << 16) // their limit
	}
	return 0, w
}
