package iggytest

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
)

// CorruptibleServer is a server 0.9 or 0.10 whose stored messages a test can damage.
type CorruptibleServer interface {
	Server
	// Corrupt changes one stored byte of a message that contains a text, until repair is
	// called. Polls then stop before that message's batch, without an error.
	Corrupt(text string) (repair func())
}

// Corrupt implements CorruptibleServer.
func (s *Standin) Corrupt(text string) (repair func()) {
	s.t.Helper()
	repair, err := s.Server.Corrupt(text)
	s.must(err)
	return repair
}

// Corrupt implements CorruptibleServer.
func (p *Process) Corrupt(text string) (repair func()) {
	p.t.Helper()
	segments, err := filepath.Glob(filepath.Join(p.data, "streams/*/topics/*/partitions/*/*.log"))
	p.must(err)
	for _, name := range segments {
		data, err := os.ReadFile(name)
		p.must(err)
		if at := bytes.Index(data, []byte(text)); at >= 0 {
			p.must(writeByte(name, at, text[0]^1))
			return func() { p.must(writeByte(name, at, text[0])) }
		}
	}
	p.t.Fatalf("iggytest: no segment contains %q", text)
	return nil
}

func writeByte(name string, at int, b byte) error {
	f, err := os.OpenFile(name, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	_, err = f.WriteAt([]byte{b}, int64(at))
	return errors.Join(err, f.Close())
}

// LoseOffsets empties the files of all consumer offsets of a server that does not run, as a power failure can.
// The real server 0.10 then restores those of persisted topics from its write-ahead log.
func LoseOffsets(server Server) {
	p, real := server.(*Process)
	if !real {
		server.(*Standin).LoseOffsets()
		return
	}
	p.t.Helper()
	files, err := filepath.Glob(filepath.Join(p.data, "streams/*/topics/*/partitions/*/offsets/consumers/*"))
	p.must(err)
	for _, name := range files {
		p.must(os.Truncate(name, 0))
	}
}

// InterruptDeletion calls deleteTopics, and then kills server 0.9 as if it had not yet removed the topics' files. For
// a real server, it copies the files beforehand, and restores them after the kill.
func InterruptDeletion(server Server, deleteTopics func()) {
	p, real := server.(*Process)
	if !real {
		server.(*Standin).StallRemovals()
		deleteTopics()
		server.Kill()
		return
	}
	p.t.Helper()
	streams, copied := filepath.Join(p.data, "streams"), p.t.TempDir()
	p.must(os.CopyFS(copied, os.DirFS(streams)))
	deleteTopics()
	p.Kill()
	p.must(os.RemoveAll(streams))
	p.must(os.CopyFS(streams, os.DirFS(copied)))
}
