package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// delivery sends the records of an input, and explains the first failure.
type delivery struct {
	client       *kgo.Client
	rejections   *rejections
	timeout      time.Duration
	maxBytes     int64
	acknowledged func(*kgo.Record) error

	mu     sync.Mutex
	failed *failedBatch
}

// failedBatch is the first batch that failed. franz-go reports its records in order.
type failedBatch struct {
	rejection
	partition int32
	first     location
	cause     error
	reported  int // records
}

// run produces all records and waits for their acknowledgements. It stops at the first
// error. Records before an unreadable one are still delivered.
func (d *delivery) run(ctx context.Context, read readRecord) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// An idempotent producer retries forever when it does not know the outcome.
	watch := newWatchdog(d.timeout, func() { fail(context.DeadlineExceeded) })
	ended := make(chan error, 1)
	go func() { // a read cannot be interrupted, so nothing waits for this goroutine after a failure
		defer close(ended)
		for n := 1; ctx.Err() == nil; n++ {
			r := newInputRecord(n)
			if err := read(r); errors.Is(err, io.EOF) || d.failure() != nil {
				return
			} else if err != nil {
				ended <- fmt.Errorf("%v of the input: %v", r.location, err)
				return
			}
			watch.sent()
			d.client.Produce(ctx, &r.Record, func(_ *kgo.Record, err error) {
				watch.completed(func() {
					if err := d.completed(r, err); err != nil {
						fail(err)
					}
				})
			})
		}
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case err := <-ended:
		_ = d.client.Flush(ctx) // fails only if ctx ends
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return errors.Join(d.failure(), err)
	}
}

// completed handles the outcome of a record. If the broker blames a later record of a failed
// batch, it returns the error once that record is reported.
func (d *delivery) completed(r *inputRecord, err error) error {
	if err == nil {
		return d.acknowledged(&r.Record)
	}
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failed == nil {
		d.failed = d.explain(r, err)
	}
	b := d.failed
	if r.Partition != b.partition {
		return nil
	}
	index := b.reported
	b.reported++
	switch {
	case b.record == unset, b.record == 0:
		return b.asWhole()
	case b.record == index:
		return fmt.Errorf("%v was not produced: %w; the other records of its batch, from %v on, were not produced either", r.location, b.cause, b.first)
	}
	return nil
}

// failure returns an error if a record has failed.
func (d *delivery) failure() error {
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.failed == nil {
		return nil
	}
	return d.failed.asWhole()
}

func (b *failedBatch) asWhole() error {
	return fmt.Errorf("%v was not produced: %w", b.first, b.cause)
}

// explain describes the failed batch that begins with a record.
func (d *delivery) explain(r *inputRecord, err error) *failedBatch {
	b := &failedBatch{rejection: rejection{record: unset}, partition: r.Partition, first: r.location, cause: simplify(err)}
	var found rejection
	var byBroker bool
	code, hasCode := errors.AsType[*kerr.Error](err)
	if hasCode {
		found, byBroker = d.rejections.of(r.Partition, code)
	}
	switch {
	case code == kerr.MessageTooLarge && byBroker:
		b.cause = explained{code, fmt.Sprintf("the batch that it begins is too large for the topic; raise the topic's max.message.bytes, or lower --max-message-bytes (%s)",
			parse.FormatSize(d.maxBytes))}
	case code == kerr.MessageTooLarge:
		b.cause = explained{code, fmt.Sprintf("its value has %d bytes; a batch must fit both --max-message-bytes (%s) and the topic's max.message.bytes",
			len(r.Value), parse.FormatSize(d.maxBytes))}
	case found.reason != "" && !isDenial(code):
		b.rejection, b.cause = found, explained{code, found.reason}
	case strings.Contains(err.Error(), "invalid record partitioning choice"): // in a topic that was just created
		b.cause = noSuchPartition(&r.Record)
	}
	return b
}
