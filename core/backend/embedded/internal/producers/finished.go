package producers

import (
	"github.com/iggykafka/gateway/core/backend/embedded/internal/kv"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/schema"
	"github.com/iggykafka/gateway/core/backend/internal/txnindex"
)

// A transactional producer is "finished" while it has no open transaction. Its epoch still fences earlier
// ones. Each is stored under schema.KeyFinished, and a checkpoint lists only the open transactions under
// schema.KeyTransactions.
//
// Releases up to 0.7.0 listed the finished producers under schema.KeyTransactions too, and had no schema.KeyFinished.
// AdoptFinished converts their lists.

// conversionBatchBytes is how large a batch of a conversion grows before it is committed.
const conversionBatchBytes = 1 << 20

func putFinished(index *txnindex.Index, value []byte) error {
	encoded, err := schema.DecodeFinished(value)
	if err != nil {
		return err
	}
	return index.Load(encoded)
}

func finishedAt(value []byte) (int64, error) {
	encoded, err := schema.DecodeFinished(value)
	if err != nil {
		return 0, err
	}
	return txnindex.Since(encoded)
}

// AdoptFinished gives each finished producer its key, at a start that follows an earlier release or a
// repair. It replaces the keys that are there, which are out of date.
func AdoptFinished(meta *kv.DB, last schema.Process) error {
	if last.FinishedKeys {
		return nil
	}
	found, err := convertLists(meta)
	if err != nil || !found { // without lists, repeating the conversion loses nothing
		return err
	}
	// Record the conversion now. Recovery's checkpoints drop the finished producers from the old lists, so a repeated
	// conversion would delete their keys and find nothing to replace them with.
	last.FinishedKeys = true
	return meta.Set(schema.PlainKey(schema.KeyLastProcess), last.Encode(), kv.Buffered)
}

// convertLists replaces the keys of finished producers with those in the partitions' lists. found is false if no
// partition has had a transaction.
func convertLists(meta *kv.DB) (found bool, _ error) {
	b := meta.Batch()
	b.ClearPrefix(schema.PlainKey(schema.KeyFinished))
	err := meta.Scan(schema.PlainKey(schema.KeyTransactions), func(key, value []byte) error {
		saved, err := schema.DecodeTxnCheckpoint(value)
		if err != nil || len(key) != schema.PartitionKeySize {
			return schema.ErrBadValue
		}
		found = true
		var id schema.Partition
		id.Topic, id.Index = schema.SplitPartition(key)
		for producer, encoded := range txnindex.Finished(saved.Producers) {
			b.Set(id.NumberKey(schema.KeyFinished, producer), schema.EncodeFinished(encoded))
		}
		if b.Len() < conversionBatchBytes {
			return nil
		}
		full := b
		b = meta.Batch()
		return full.Commit(kv.Buffered)
	})
	if err != nil {
		return found, err
	}
	return found, b.Commit(kv.Buffered)
}
