package txnindex_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
	"github.com/iggykafka/gateway/core/record"
)

// model is a log of one-record batches, whose outcomes it finds by searching for markers.
type model struct {
	*testing.T
	rng    *rand.Rand
	index  txnindex.Index
	log    []*record.Batch // by offset
	start  int64
	epochs [4]int16
	// floors holds what FirstUnstable returned, by the log end offset at the time.
	floors []int64
	stored map[int64]backend.AbortedTransaction // by first offset
	// lost says of the batches whose marker is lost whether it was a commit.
	lost map[*record.Batch]bool
}

// outcome returns how the transaction of the batch at an offset has ended.
func (m *model) outcome(offset int) (commit, ended bool) {
	b := m.log[offset]
	if commit, ended = m.lost[b]; ended {
		return commit, true
	}
	j := slices.IndexFunc(m.log[offset:], func(c *record.Batch) bool { return c.Control() && c.ProducerID == b.ProducerID })
	if j < 0 {
		return false, false
	}
	marker, _ := m.log[offset+j].Marker()
	return marker.Commit, true
}

func (m *model) end() int64 { return int64(len(m.log)) }

func (m *model) append(b *record.Batch) {
	m.floors = append(m.floors, m.index.FirstUnstable(m.end()))
	b.SetBaseOffset(m.end())
	m.log = append(m.log, b)
	m.index.Apply(b, 0)
}

func (m *model) write(id int64) {
	guard, err := m.index.Guard(backend.TransactionalWrite{ProducerID: id, ProducerEpoch: m.epochs[id]}, 0)
	require.NoError(m, err)
	b := data(m, 0, id, m.epochs[id], fmt.Sprint(m.end()))
	if m.rng.IntN(8) == 0 {
		m.mark(id)
		require.Error(m, m.index.Admit(b, guard, true), "a late write")
		return
	}
	require.NoError(m, m.index.Admit(b, guard, true))
	m.append(b)
}

func (m *model) mark(id int64) {
	m.epochs[id] += int16(id % 2) // half of the producers use transaction version 2
	b, err := m.index.CheckMarker(backend.Marker{
		ProducerID: id, ProducerEpoch: m.epochs[id], Commit: m.rng.IntN(2) == 0, EpochPerTransaction: id%2 == 1,
	}, 0)
	require.NoError(m, err)
	m.append(&b)
}

func (m *model) restart() {
	added, removed := m.index.TakeChanges()
	for _, a := range added {
		a.LastStable = 0
		m.stored[a.FirstOffset] = a
	}
	for _, first := range removed {
		delete(m.stored, first)
	}
	var err error
	m.index, err = txnindex.Restore(m.index.AppendProducers(nil), slices.Collect(maps.Values(m.stored)))
	require.NoError(m, err)
}

// truncate loses the end of the log, and rebuilds the index from an earlier floor.
func (m *model) truncate() {
	if m.start == m.end() {
		return
	}
	end := max(m.start, m.end()-1-m.rng.Int64N(8))
	from := m.floors[max(0, end-m.rng.Int64N(8))]
	for i, b := range m.log {
		if commit, ended := m.outcome(i); ended {
			m.lost[b] = commit
		}
	}
	covered := m.end()
	m.log, m.floors = m.log[:end], m.floors[:end]
	require.NoError(m, m.index.Rebuild(end, covered, 0, func(apply func(*record.Batch)) error {
		for _, b := range m.log[from:] {
			apply(b)
		}
		return nil
	}))
	m.index.Trim(m.start)
	m.epochs = [4]int16{}
	for _, b := range m.log {
		m.epochs[b.ProducerID] = b.ProducerEpoch
	}
}

func (m *model) check() {
	lastStable, committed := m.end(), []string(nil)
	for i, b := range m.log {
		if b.Control() {
			continue
		}
		commit, ended := m.outcome(i)
		if !ended {
			lastStable = max(b.BaseOffset, m.start)
			break
		}
		if commit && b.BaseOffset >= m.start {
			committed = append(committed, fmt.Sprint(b.BaseOffset))
		}
	}
	stable := m.index.Stable(backend.Bounds{Start: m.start, End: m.end()})
	require.Equal(m, lastStable, stable.LastStable)
	require.Equal(m, committed, consume(m, stable, m.log, 1+m.rng.IntN(20)))
	for i, a := range stable.Aborted {
		require.GreaterOrEqual(m, a.MarkerOffset, m.start, "the index shrinks with the log")
		for _, later := range stable.Aborted[i+1:] {
			require.GreaterOrEqual(m, later.FirstOffset, a.LastStable)
		}
	}
}

func TestModel(t *testing.T) {
	for seed := range uint64(60) {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			m := &model{T: t, rng: rand.New(rand.NewPCG(seed, 0)), stored: map[int64]backend.AbortedTransaction{}, lost: map[*record.Batch]bool{}}
			for range 150 {
				switch id, n := m.rng.Int64N(4), m.rng.IntN(30); {
				case n < 16:
					m.write(id)
				case n < 25:
					m.mark(id)
				case n < 27:
					m.restart()
				case n < 29:
					m.truncate()
				default:
					m.start += m.rng.Int64N(m.end() - m.start + 1)
					m.index.Trim(m.start)
				}
				m.check()
			}
		})
	}
}
