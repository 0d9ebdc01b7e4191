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
// Releases up to 0.7.0 list the finished producers under schema.KeyTransactions too, and ignore schema.KeyFinished.
// This file converts between the two forms: AdoptFinished at a start, and ListFinished at a clean shutdown. After a
// crash there has been no such conversion, so an old release would miss the finished producers, as if they had
// expired.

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
	b := meta.Batch()
	b.ClearPrefix(schema.PlainKey(schema.KeyFinished))
	found := false
	err := convert(meta, b, func(b *kv.Batch, id schema.Partition, saved *schema.TxnCheckpoint) error {
		found = true
		for producer, encoded := range txnindex.Finished(saved.Producers) {
			b.Set(id.NumberKey(schema.KeyFinished, producer), schema.EncodeFinished(encoded))
		}
		return nil
	})
	if err != nil || !found {
		return err
	}
	// Record the conversion now. Recovery's checkpoints drop the finished producers from the old lists, so a repeated
	// conversion would delete their keys and find nothing to replace them with.
	last.FinishedKeys = true
	return meta.Set(schema.PlainKey(schema.KeyLastProcess), last.Encode(), kv.Buffered)
}

// ListFinished adds the finished producers to each partition's list, after the last checkpoint of a
// clean shutdown. This release ignores them there.
func ListFinished(meta *kv.DB) error {
	return convert(meta, meta.Batch(), func(b *kv.Batch, id schema.Partition, saved *schema.TxnCheckpoint) error {
		if len(txnindex.WithoutFinished(saved.Producers)) < len(saved.Producers) {
			return nil // it has had no checkpoint since it got the list
		}
		index, err := txnindex.Restore(saved.Producers, nil)
		if err != nil {
			return nil // the partition is offline, and stays so
		}
		err = meta.Scan(id.Key(schema.KeyFinished), func(_, value []byte) error {
			_ = putFinished(&index, value) // a request that needs a corrupt value reports it
			return nil
		})
		if all := index.AppendProducers(nil); len(all) > len(saved.Producers) {
			saved.Producers = all
			b.Set(id.Key(schema.KeyTransactions), saved.Encode())
		}
		return err
	})
}

// convert commits b, and what change adds for each partition with transactions.
func convert(meta *kv.DB, b *kv.Batch, change func(*kv.Batch, schema.Partition, *schema.TxnCheckpoint) error) error {
	err := meta.Scan(schema.PlainKey(schema.KeyTransactions), func(key, value []byte) error {
		saved, err := schema.DecodeTxnCheckpoint(value)
		if err != nil || len(key) != schema.PartitionKeySize {
			return schema.ErrBadValue
		}
		var id schema.Partition
		id.Topic, id.Index = schema.SplitPartition(key)
		if err := change(b, id, saved); err != nil || b.Len() < conversionBatchBytes {
			return err
		}
		full := b
		b = meta.Batch()
		return full.Commit(kv.Buffered)
	})
	if err != nil {
		return err
	}
	return b.Commit(kv.Buffered)
}
