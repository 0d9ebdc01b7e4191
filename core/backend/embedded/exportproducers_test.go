package embedded

import (
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
)

// LimitProducers sets how many keys of producers the store keeps in memory. It precedes Start.
func (s *Store) LimitProducers(n int) { s.producerLimit = n }

// ListedProducers returns the number of transactional producers in a partition's checkpoint.
func (s *Store) ListedProducers(id backend.Partition) int {
	value, _ := s.meta.Get(schema.Partition{Partition: id}.Key(schema.KeyTransactions))
	saved, _ := schema.DecodeTxnCheckpoint(value)
	return len(saved.Producers) / 30
}

// FinishedKeys returns the number of keys of finished transactional producers.
func (s *Store) FinishedKeys() (n int) {
	_ = s.meta.Scan(schema.PlainKey(schema.KeyFinished), func(_, _ []byte) error { n++; return nil })
	return n
}

// ActAsEarlierRelease leaves the metadata as release 0.7.0 does while it runs.
func (s *Store) ActAsEarlierRelease() error {
	b := s.meta.Batch()
	lists := map[schema.Partition][]byte{}
	_ = s.meta.Scan(schema.PlainKey(schema.KeyFinished), func(key, value []byte) error {
		var id schema.Partition
		id.Topic, id.Index = schema.SplitPartition(key)
		encoded, err := schema.DecodeFinished(value)
		lists[id] = append(lists[id], encoded...)
		return err
	})
	for id, finished := range lists {
		value, _ := s.meta.Get(id.Key(schema.KeyTransactions))
		saved, _ := schema.DecodeTxnCheckpoint(value)
		saved.Producers = append(saved.Producers, finished...)
		b.Set(id.Key(schema.KeyTransactions), saved.Encode())
	}
	b.ClearPrefix(schema.PlainKey(schema.KeyFinished))
	b.Set(schema.PlainKey(schema.KeyLastProcess), schema.Process{Boot: s.opts.BootID()}.Encode())
	return b.Commit(kv.Durable)
}
