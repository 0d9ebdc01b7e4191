package record_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// control describes a control batch, which recordtest encodes with franz-go.
func control(key, value []byte) recordtest.Batch {
	b := recordtest.New(recordtest.Record{Key: key, Value: value}).From(7, 3, -1)
	b.Attributes = 0x30
	return b
}

func TestMarker(t *testing.T) {
	for kind, commit := range []bool{false, true} {
		value := kmsg.EndTxnMarker{CoordinatorEpoch: 9}
		want := control([]byte{0, 0, 0, byte(kind)}, value.AppendTo(nil)).Batch(t)
		want.SetLeaderEpoch(0)

		m := record.Marker{ProducerID: 7, ProducerEpoch: 3, CoordinatorEpoch: 9, Commit: commit}
		require.Equal(t, want, m.Batch(recordtest.Time))
		got, ok := want.Marker()
		require.True(t, ok)
		require.Equal(t, m, got)
	}
	for name, b := range map[string]recordtest.Batch{
		"a data batch":  recordtest.New(recordtest.Record{Key: make([]byte, 4), Value: make([]byte, 6)}).Transactional(),
		"another type":  control([]byte{0, 0, 0, 2}, make([]byte, 6)),
		"a short key":   control(make([]byte, 3), make([]byte, 6)),
		"a short value": control(make([]byte, 4), nil),
	} {
		_, ok := b.Batch(t).Marker()
		require.False(t, ok, name)
	}
}

func FuzzMarker(f *testing.F) {
	f.Add(record.Marker{ProducerID: 7, Commit: true}.Batch(1).Bytes)
	f.Fuzz(func(t *testing.T, raw []byte) {
		b, _, err := record.Parse(raw)
		if m, ok := b.Marker(); err == nil && ok {
			again, _ := m.Batch(0).Marker()
			require.Equal(t, m, again)
		}
	})
}
