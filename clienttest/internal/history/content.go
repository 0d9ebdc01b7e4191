package history

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The anomalies of a record's content.
const (
	Altered     Kind = "altered"      // a record was read with another key, headers or timestamp than it was sent with
	WrongLookup Kind = "wrong lookup" // a lookup by time did not find the first record at or after that time
)

// Content is a whole record, in a form that can be compared.
type Content struct {
	Value
	// Fields has the key, the value and the headers. It tells null from empty.
	Fields    string
	Timestamp int64
}

func (c Content) String() string { return fmt.Sprintf("%s at time %d", c.Fields, c.Timestamp) }

func contentOf(value Value, r *kgo.Record) Content {
	quote := func(b []byte) string {
		if b == nil {
			return "null"
		}
		return fmt.Sprintf("%q", b)
	}
	fields := quote(r.Key) + "=" + quote(r.Value)
	for _, header := range r.Headers {
		fields += " " + header.Key + ":" + quote(header.Value)
	}
	return Content{value, fields, r.Timestamp.UnixMilli()}
}

// vary gives records the headers and timestamps that a backend stores in different ways.
func vary(r *kgo.Record, value Value) {
	id := kgo.RecordHeader{Key: "id", Value: r.Value}
	r.Headers = [][]kgo.RecordHeader{
		nil, {id}, {id, {Key: "binary", Value: []byte{0, 0xff}}}, {{Key: "z", Value: []byte{}}, id}, {id, {Key: "id"}},
	}[value.Sequence%5]
	r.Timestamp = r.Timestamp.Add([]time.Duration{
		0, -time.Millisecond, 0, -3 * time.Second, 0, 2 * time.Second, -2 * time.Hour, 0, 0, 0, 15 * time.Second,
	}[value.Sequence%11])
}

// Lookup is the result of a lookup by time. It includes aborted records and markers.
type Lookup struct {
	// Time is that of an acknowledged record, so the lookup must find one.
	Time int64
	Position
	Timestamp int64
}

// StartLookups starts a client that looks up the timestamps of old and new records.
func (w *Workload) StartLookups(t testing.TB) {
	t.Helper()
	rounds := 0
	w.Repeat("lookups", func(ctx context.Context, client *kgo.Client) (err error) {
		rounds++
		l := w.recorder.nextLookup(rounds)
		if l.Offset, l.Timestamp, err = w.input.listOffset(ctx, client, l.Partition, l.Time); err == nil {
			w.recorder.addLookup(l)
		}
		return err
	})
}

// checkContents compares what was read with what franz-go's producers sent.
func (c *checker) checkContents() {
	sent := make(map[Value]Content, len(c.Sent))
	for _, content := range c.Sent {
		sent[content.Value] = content
	}
	for _, read := range c.Read {
		if original, ok := sent[read.Value]; ok && read != original {
			c.report(Altered, fmt.Sprintf("%v was read as %v", original, read))
		}
	}
}

func (c *checker) checkLookups() {
	timestamps := make(map[Value]int64, len(c.Read))
	for _, read := range c.Read {
		timestamps[read.Value] = read.Timestamp
	}
	for _, l := range c.Lookups {
		result := fmt.Sprintf("a lookup of time %d found %v with time %d", l.Time, l.Position, l.Timestamp)
		if l.Offset < 0 || l.Timestamp < l.Time {
			c.report(WrongLookup, result)
			continue
		}
		for _, r := range c.Log {
			ms := timestamps[r.Value]
			if r.Partition == l.Partition && (r.Offset < l.Offset && ms >= l.Time || r.Offset == l.Offset && ms != l.Timestamp) {
				c.report(WrongLookup, fmt.Sprintf("%s, but %v has time %d", result, r, ms))
				break
			}
		}
	}
}
