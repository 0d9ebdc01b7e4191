package rehearsal

import (
	"bytes"
	"fmt"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/feature/rehearsal/anomaly"
)

// endKey marks the record that ends the final read of a partition.
const endKey = "end"

// encode returns a record whose whole content follows from v.
func encode(v anomaly.Value, partition int32) *kgo.Record {
	key := []byte(v.String())
	return &kgo.Record{Partition: partition, Key: key, Value: fmt.Appendf(nil, `{"id":"%s","padding":"%s"}`, key, bytes.Repeat(key, 16))}
}

// decode returns a value that nobody sent unless the record is exactly what encode returns.
func decode(r *kgo.Record) anomaly.Record {
	var v anomaly.Value
	_, err := fmt.Sscanf(string(r.Key), "%d/%d", &v.Producer, &v.Sequence)
	if want := encode(v, r.Partition); err != nil || !bytes.Equal(r.Key, want.Key) || !bytes.Equal(r.Value, want.Value) {
		v = anomaly.Value{Producer: -1 - int(r.Partition), Sequence: int(r.Offset)} // unique, so that it is no duplicate
	}
	return anomaly.Record{Value: v, Position: anomaly.Position{Partition: r.Partition, Offset: r.Offset}}
}
