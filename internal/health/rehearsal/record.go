package rehearsal

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
)

// endKey marks the record that ends the final read of a partition.
const endKey = "end"

const (
	// largeBytes is the size of a large record after any compression. The embedded store syncs a batch
	// of 64 KiB or more in its own segment, and a smaller one in the shared log.
	largeBytes = 72 << 10
	// largeEvery is a prime above maxPartitions, so that each partition gets large records.
	largeEvery = 251
)

// isLarge is true for each producer's first record, so that even a short rehearsal has large ones.
func isLarge(v anomaly.Value) bool { return v.Sequence%largeEvery == 1 }

// encode returns a record whose whole content follows from v.
func encode(v anomaly.Value, partition int32) *kgo.Record {
	key := []byte(v.String())
	padding := bytes.Repeat(key, 16)
	if isLarge(v) {
		noise := make([]byte, largeBytes)
		_, _ = rand.NewChaCha8(sha256.Sum256(key)).Read(noise) // never fails
		padding = base64.StdEncoding.AppendEncode(nil, noise)
	}
	return &kgo.Record{Partition: partition, Key: key, Value: fmt.Appendf(nil, `{"id":"%s","padding":"%s"}`, key, padding)}
}

// decode is the inverse of encode. If the record is not exactly what encode returns, it gets a value that no producer
// has sent, which the checker reports as a phantom.
func decode(r *kgo.Record) anomaly.Record {
	var v anomaly.Value
	_, err := fmt.Sscanf(string(r.Key), "%d/%d", &v.Producer, &v.Sequence)
	if want := encode(v, r.Partition); err != nil || !bytes.Equal(r.Key, want.Key) || !bytes.Equal(r.Value, want.Value) {
		v = anomaly.Value{Producer: -1 - int(r.Partition), Sequence: int(r.Offset)} // unique, so that it is no duplicate
	}
	return anomaly.Record{Value: v, Position: anomaly.Position{Partition: r.Partition, Offset: r.Offset}}
}
