package describelogdirs

import (
	"unsafe"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/encoded"
)

// responseSize returns the encoded size of the response, including the header but not the
// frame's length prefix. Each entry is one topic with the partitions to report.
func responseSize(version int16, path string, entries []entry) int64 {
	l := encoded.At(version, 2) // flexible from v2 on
	sum := l.Header() + 4 +     // throttle time
		l.Array(1) + 2 + l.String(len(path)) + l.Array(len(entries)) + l.Tags() + // the one directory; 2 is its error code
		l.Tags()
	if version >= 3 {
		sum += 2 // error code
	}
	if version >= 4 {
		sum += 8 + 8 // total and usable bytes of the volume
	}
	if version >= 5 {
		sum++ // cordoned
	}
	partition := 4 + 8 + 8 + 1 + l.Tags() // index, size, offset lag, is_future_key
	for i := range entries {
		e := &entries[i]
		sum += l.String(len(e.topic.Name)) + l.Array(e.count()) + int64(e.count())*partition + l.Tags()
	}
	return sum
}

// responseMemory returns the bytes that the response takes before it is encoded, including the
// backend's list of sizes, which has 8 bytes for each partition.
func responseMemory(entries []entry) int64 {
	const (
		topic     = int64(unsafe.Sizeof(kmsg.DescribeLogDirsResponseDirTopic{}))
		partition = int64(unsafe.Sizeof(kmsg.DescribeLogDirsResponseDirTopicPartition{})) + 8
	)
	sum := topic * int64(len(entries))
	for i := range entries {
		sum += partition * int64(entries[i].count())
	}
	return sum
}

// requestMemory returns the bytes needed to group a request's partitions by topic. Each topic
// takes an entry, and 64 bytes in a map. Each partition takes 8 bytes: its 4-byte index, doubled to
// allow for the slice's spare capacity.
func requestMemory(requested []kmsg.DescribeLogDirsRequestTopic) int64 {
	const topic, partition = int64(unsafe.Sizeof(entry{})) + 64, 8
	sum := topic * int64(len(requested))
	for i := range requested {
		sum += partition * int64(len(requested[i].Partitions))
	}
	return sum
}
