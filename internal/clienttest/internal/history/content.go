package history

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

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
	return Content{Value: value, Fields: fields, Timestamp: r.Timestamp.UnixMilli()}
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
