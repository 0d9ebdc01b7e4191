package iggy

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// transact appends one record with a key to the transaction of producer 7.
func (b *box) transact(p backend.Partition, sequence int32, key, value string) {
	b.Helper()
	batch := recordtest.New(recordtest.Record{Key: []byte(key), Value: []byte(value)}).At(time.Now().UnixMilli()).From(7, 0, sequence)
	require.NoError(b, txntest.Append(b, b.store, p, batch).Err)
}

func (b *box) endTransaction(p backend.Partition, commit bool) {
	b.Helper()
	require.NoError(b, txntest.End(b, b.store, backend.Marker{Partition: p, ProducerID: 7, Commit: commit}))
}

func (b *box) journalKeys(prefix string) (n int) {
	for range b.store.meta.Scan(prefix) {
		n++
	}
	return n
}

func TestCompactionHidesMarkersAndShrinksTheAbortIndex(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()))
		p := b.createCompacted()
		for i := range int32(10) {
			b.transact(p, i, "k", fmt.Sprint(i))
			b.endTransaction(p, i%2 == 0)
		}
		b.transact(p, 10, "k", "open")
		b.reopen()
		require.Equal(t, 5, b.journalKeys(metastore.KeyAborted))
		require.Equal(t, []string{"0", "2", "4", "6", "8"}, txntest.Consume(t, b.store, p, 1<<20))
		b.compact()
		require.Equal(t, []int64{16, 20}, b.visible(p))
		require.Equal(t, []string{"8"}, txntest.Consume(t, b.store, p, 1<<20), "the consumer passes the gap before the open transaction")

		b.reopen()
		require.Zero(t, b.journalKeys(metastore.KeyAborted))
		b.endTransaction(p, false)
		require.Equal(t, []string{"8"}, txntest.Consume(t, b.store, p, 1<<20), "the abort does not reach back to the earlier transaction")

		b.reopen()
		require.NoError(t, b.store.DeleteTopic(t.Context(), p.Topic))
		require.Zero(t, b.journalKeys(metastore.KeyAborted)+b.journalKeys(metastore.KeyTransactions))
	})
}

func TestNativeMessagesWaitBehindAnOpenTransaction(t *testing.T) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		b := newBox(t, start(t, iggytest.NoFsync()))
		p := b.create("t")
		b.sendNative("t")
		b.transact(p, 0, "k", "aborted")
		b.sendNative("t")
		require.Equal(t, []int64{0, 1, 2}, b.visible(p))
		require.Equal(t, []string{"native"}, txntest.Consume(t, b.store, p, 1<<20))
		b.endTransaction(p, false)
		b.sendNative("t")
		require.Len(t, b.visible(p), 5)
		require.Equal(t, []string{"native", "native", "native"}, txntest.Consume(t, b.store, p, 1<<20))
	})
}
