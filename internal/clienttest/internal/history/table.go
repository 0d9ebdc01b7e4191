package history

import (
	"context"
	"fmt"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	tableName = "table"
	tableKeys = 5
	// updatesAtOnce is the size of a transaction.
	updatesAtOnce = 3
	deleteEvery   = 7

	deleteRetention = time.Second
	// maxEmptyFetches is how many responses in a row may neither fail nor move a reader forward.
	maxEmptyFetches = 100
)

// compacted has the configs of a topic that is compacted as soon as possible.
var compacted = map[string]*string{
	"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0"),
	"max.compaction.lag.ms": new("100"),
	"delete.retention.ms":   new(strconv.FormatInt(deleteRetention.Milliseconds(), 10)),
}

// table uses a compacted topic as a stream processor uses its changelog. It writes transactions,
// and between them restores its state by reading until its position is the high watermark.
type table struct {
	topic     topic
	recorder  *recorder
	newClient func(...kgo.Opt) *kgo.Client
	updates   int
}

func (tb *table) newWriter() *kgo.Client {
	return tb.newClient(kgo.TransactionalID(tb.topic.name), kgo.TransactionTimeout(transactionTimeout), kgo.DefaultProduceTopic(tb.topic.name))
}

func (tb *table) run(ctx context.Context) {
	for n := 0; ctx.Err() == nil; {
		client := tb.newWriter()
		for ok := tb.recorder.initialize(ctx, tableName, client); tb.recorder.rest(ctx, longPause) && ok; n++ {
			start := tb.recorder.now()
			if tb.write(ctx, client, n%abortEvery != abortEvery-1) != nil {
				break
			}
			// During a fault, a reader may have to wait. Only the last one must not.
			if restore, _, err := tb.restore(ctx, client); err == nil && restore.Position >= restore.HighWatermark {
				tb.recorder.addRestore(restore)
				tb.recorder.addProgress(tableName, start)
			}
		}
		client.Close()
	}
}

// finish commits a last transaction, and restores the table until compaction has reached the end of the log.
func (tb *table) finish(t testing.TB) {
	t.Helper()
	retry(t, func(ctx context.Context) error {
		client := tb.newWriter()
		defer client.Close()
		if _, _, err := client.ProducerID(ctx); err != nil {
			return err
		}
		return tb.write(ctx, client, true)
	})
	client := tb.newClient()
	defer client.Close()
	retry(t, func(ctx context.Context) error {
		restore, superseded, err := tb.restore(ctx, client)
		if err != nil {
			return err
		}
		tb.recorder.addRestore(restore)
		if superseded > 0 && restore.Position >= restore.HighWatermark {
			return fmt.Errorf("compaction has left %d superseded records", superseded)
		}
		return nil
	})
}

// write runs one transaction. After an error, the client has to be replaced.
func (tb *table) write(ctx context.Context, client *kgo.Client, commit bool) error {
	defer closeWhenDone(ctx, client.Close)()
	attempt := tb.recorder.attempt(ctx, tableName, transactionTimeout)
	if err := client.BeginTransaction(); !attempt.ok(Produce, err) {
		return err
	}
	var updates []Update
	var records []*kgo.Record
	for range updatesAtOnce {
		tb.updates++
		u := Update{Key: fmt.Sprint("key-", tb.updates%tableKeys)}
		r := &kgo.Record{Key: []byte(u.Key)}
		if tb.updates%deleteEvery != 0 {
			u.Value = strconv.Itoa(tb.updates)
			r.Value = []byte(u.Value)
		}
		updates, records = append(updates, u), append(records, r)
	}
	outcome := Aborted
	err := client.ProduceSync(ctx, records...).FirstErr()
	if attempt.ok(Produce, err) {
		err = client.EndTransaction(ctx, kgo.TransactionEndTry(commit))
		if attempt.ok(End, err) && commit {
			outcome = Committed
		} else if commit {
			outcome = Undecided
		}
	}
	for i := range updates {
		updates[i].Outcome = outcome
	}
	tb.recorder.addUpdates(updates)
	return err
}

// restore also returns how many of the records that it read were superseded.
func (tb *table) restore(ctx context.Context, client *kgo.Client) (restore Restore, superseded int, err error) {
	began := time.Now()
	restore.Table = map[string]string{}
	seen := map[string]bool{}
	for empty := 0; empty < maxEmptyFetches; empty++ {
		fetched, next, err := tb.topic.fetch(ctx, client, Position{Partition: 0, Offset: restore.Position})
		if err != nil {
			return restore, superseded, err
		}
		for _, r := range fetched.Records {
			key := string(r.Key)
			if seen[key] {
				superseded++
			}
			seen[key] = true
			if r.Value == nil {
				delete(restore.Table, key)
			} else {
				restore.Table[key] = string(r.Value)
			}
		}
		if next > restore.Position {
			empty = 0
		}
		restore.Position, restore.HighWatermark = next, fetched.HighWatermark
		if next >= fetched.HighWatermark {
			break
		}
	}
	restore.Slow = time.Since(began) >= deleteRetention
	return restore, superseded, nil
}
