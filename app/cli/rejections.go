package cli

import (
	"cmp"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/internal/slowlink"
)

// rejection is a broker's explanation of a failed batch.
type rejection struct {
	reason string
	record int // the index in the batch of the first record at fault, or unspecified (-1)
}

// rejections collects the error messages in the Produce responses for one topic, so that the
// "produce" command can show why a batch was refused. franz-go passes on only the error code, and
// has no hook for responses, so this type wraps the client's connections and parses the responses a
// second time.
type rejections struct {
	mu    sync.Mutex
	first map[rejectionKey]rejection
}

type rejectionKey struct {
	partition int32
	code      int16
}

// of returns the broker's explanation for the partition's first batch that failed with the given code.
func (r *rejections) of(partition int32, code *kerr.Error) (rejection, bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	found, ok := r.first[rejectionKey{partition, code.Code}]
	return found, ok
}

func (r *rejections) add(p kmsg.ProduceResponseTopicPartition) {
	found := rejection{reason: orEmpty(p.ErrorMessage), record: unspecified}
	if len(p.ErrorRecords) > 0 && p.ErrorRecords[0].RelativeOffset >= 0 {
		found.record = int(p.ErrorRecords[0].RelativeOffset)
		found.reason = cmp.Or(orEmpty(p.ErrorRecords[0].ErrorMessage), found.reason)
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.first == nil {
		r.first = map[rejectionKey]rejection{}
	}
	key := rejectionKey{p.Partition, p.ErrorCode}
	if _, seen := r.first[key]; !seen {
		r.first[key] = found
	}
}

// watch wraps a connection so that the errors in its Produce responses are recorded in r. It also
// reads the request headers, because decoding a response requires the request's version.
func (r *rejections) watch(conn net.Conn) net.Conn {
	const (
		requestHeader = 8 // API key, version and correlation ID
		maxResponse   = 16 << 20
	)
	var versions sync.Map // the API version of each Produce request in flight, by correlation ID
	return &watchedConn{
		Conn: conn,
		written: slowlink.FrameSplitter{Keep: requestHeader, Handle: func(frame []byte) {
			header := kbin.Reader{Src: frame}
			if key, version, id := header.Int16(), header.Int16(), header.Int32(); header.Ok() && key == kmsg.Produce.Int16() {
				versions.Store(id, version)
			}
		}},
		read: slowlink.FrameSplitter{Keep: maxResponse, Handle: func(frame []byte) {
			body := kbin.Reader{Src: frame}
			if version, ok := versions.LoadAndDelete(body.Int32()); ok {
				r.addResponse(version.(int16), &body)
			}
		}},
	}
}

// addResponse records the errors in a Produce response. body starts after the correlation ID. A
// malformed response is ignored here, because franz-go reports it.
func (r *rejections) addResponse(version int16, body *kbin.Reader) {
	response := kmsg.ProduceResponse{Version: version}
	if response.IsFlexible() {
		kmsg.SkipTags(body)
	}
	if response.ReadFrom(body.Src) != nil {
		return
	}
	for _, topic := range response.Topics {
		for _, p := range topic.Partitions {
			if p.ErrorCode != 0 {
				r.add(p)
			}
		}
	}
}

// watchedConn passes all bytes that are written or read to a FrameSplitter. It does so before the
// broker or the client sees them, so a rejection is recorded before franz-go calls back for the
// rejected records.
type watchedConn struct {
	net.Conn
	written, read slowlink.FrameSplitter
}

func (c *watchedConn) Write(p []byte) (int, error) {
	c.written.Feed(p)
	return c.Conn.Write(p)
}

func (c *watchedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.read.Feed(p[:n])
	return n, err
}
