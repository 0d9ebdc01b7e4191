package embedded_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/cockroachdb/pebble/v2/vfs"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/test/tier"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

// txnModel runs transactions of version 2 against a store that crashes and compacts.
type txnModel struct {
	*box
	rng       *rand.Rand
	at        *clock
	p         backend.Partition
	producers [3]struct {
		epoch    int16
		sequence int32
	}
	written []*txnRecord // by offset; lost ones are removed
	count   int
}

type txnRecord struct {
	offset     int64
	key, value string
	producer   int64
	marker     int64 // offset; 0 while the transaction is open, and -1 if only its outcome is left
	committed  bool
}

func (m *txnModel) write(id int64) {
	m.count++
	p, r := &m.producers[id], &txnRecord{key: fmt.Sprint(m.rng.IntN(5)), value: fmt.Sprint(m.count), producer: id}
	got := txntest.Append(m, m.store, m.p, pairs(m.at.ms(), r.key+"="+r.value).From(id, p.epoch, p.sequence))
	require.NoError(m, got.Err)
	r.offset = got.BaseOffset
	m.written = append(m.written, r)
	p.sequence++
}

func (m *txnModel) end(id int64, commit bool) {
	p, offset := &m.producers[id], txntest.Stable(m, m.store, m.p).End
	p.epoch, p.sequence = p.epoch+1, 0
	mark(m.box, m.p, id, p.epoch, commit)
	for _, r := range m.written {
		if r.producer == id && r.marker == 0 {
			r.marker, r.committed = offset, commit
		}
	}
}

// losePower loses the unsynced end of the log. The checkpoint may be behind or ahead of
// what is left. The coordinator then aborts whatever is open.
func (m *txnModel) losePower() {
	if m.rng.IntN(2) == 0 {
		require.NoError(m, m.store.Tick())
		_, err := m.store.CreateTopic(m.Context(), backend.NewTopic{Name: fmt.Sprint("syncs the metadata ", m.rng.Uint64()), Partitions: 1})
		require.NoError(m, err)
	}
	// Full segments are synced in the background. Do it now, so that the log gets no holes.
	dir, files := "/data/topics/"+m.p.Topic.String(), m.store.SegmentFiles(m.p)
	for _, name := range files[:max(len(files)-1, 0)] {
		for _, path := range []string{dir + "/" + name, dir, "/data/topics"} {
			f, err := m.fs.OpenDir(path)
			require.NoError(m, err)
			require.NoError(m, errors.Join(f.Sync(), f.Close()))
		}
	}
	boot := fmt.Sprint(m.rng.Uint64())
	m.fs = crashed(m.fs.(*vfs.MemFS), 0, 1)
	m.close()
	m.opts.BootID = func() string { return boot }
	bounds := txntest.Stable(m, m.open(), m.p).Bounds // Start moves if the only file is lost
	m.written = slices.DeleteFunc(m.written, func(r *txnRecord) bool { return r.offset < bounds.Start || r.offset >= bounds.End })
	open, err := m.store.OpenTransactions(m.Context())
	require.NoError(m, err)
	for _, r := range m.written {
		// A lost marker keeps its effect if the checkpoint has it.
		reopened := slices.ContainsFunc(open, func(p backend.TransactionalProducer) bool {
			return p.ProducerID == r.producer && p.FirstOffset <= r.offset
		})
		if r.marker >= bounds.End && reopened {
			r.marker, r.committed = 0, false
		} else if r.marker >= bounds.End {
			r.marker = -1
		}
	}
	m.check()
	for id := range int64(len(m.producers)) {
		m.end(id, abortMarker)
	}
}

// check verifies that consumers get only committed records, and the latest of every key.
func (m *txnModel) check() {
	stable := txntest.Stable(m, m.store, m.p)
	lastStable, latest := stable.End, map[string]string{}
	var committed []string
	for _, r := range m.written {
		if r.marker == 0 {
			lastStable = r.offset
			break
		}
		if r.committed {
			committed, latest[r.key] = append(committed, r.value), r.value
		}
	}
	require.Equal(m, lastStable, stable.LastStable)
	got := txntest.Consume(m, m.store, m.p, 1+m.rng.IntN(1000))
	require.Subset(m, committed, got)
	for key, value := range latest {
		require.Contains(m, got, value, "the latest value of key %s", key)
	}
}

func TestTransactionModel(t *testing.T) {
	t.Parallel()
	for seed := range tier.Seeds(12) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			cfg := withoutSync()
			cfg.Sync = seed%4 == 0
			m := &txnModel{rng: rand.New(rand.NewPCG(seed, 0))}
			m.box, m.at, m.p = newCompactBox(t, cfg, "delete.retention.ms", "3000")
			m.opts.Log = zap.NewNop()
			m.producerLimit = int(seed % 3) // from the next start on
			for range 200 {
				switch id, n := m.rng.Int64N(3), m.rng.IntN(40); {
				case n < 16:
					m.write(id)
				case n < 27:
					m.end(id, m.rng.IntN(2) == 0)
				case n < 31:
					roll(m.at)
				case n < 34:
					m.store.Compact()
				case n < 36:
					require.NoError(t, m.store.Tick())
				case n < 37:
					m.reopen()
				case n < 38:
					m.kill()
				default:
					m.losePower()
				}
				m.check()
			}
		})
	}
}
