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

// delivery sends the records that the "produce" command reads. If one fails, it reports the
// record's position in the input and the broker's reason.
type delivery struct {
	client       *kgo.Client
	rejections   *rejections // the error messages from the broker's Produce responses
	timeout      time.Duration
	maxBytes     int64
	maxUpload    int                     // the most bytes that must be sent before an acknowledgement: one full request to each broker
	acknowledged func(*kgo.Record) error // called for each record that was written

	mu     sync.Mutex
	failed *failedBatch
}

// failedBatch describes the first batch that failed. franz-go calls back for each of its records in
// order, so counting those calls finds the record that the broker identified by its index.
type failedBatch struct {
	rejection // the broker's reason, and the index of the record that it blamed
	partition int32
	first     location // the input position of the batch's first record
	cause     error
	reported  int // the number of callbacks so far for the batch's records
}

// run produces all records and waits for their acknowledgements. It stops at the first
// error. Records before an unreadable one are still delivered.
func (d *delivery) run(ctx context.Context, read readRecord) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// An idempotent producer retries forever when it does not know the outcome. The watchdog ends
	// the command if records are in flight and none is acknowledged within the timeout.
	watch := newWatchdog(d.timeout, d.maxUpload, func() { fail(context.DeadlineExceeded) })
	var callbacks sync.WaitGroup
	inputEnded := make(chan error, 1)
	go func() { // a read cannot be interrupted, so nothing waits for this goroutine after a failure
		defer close(inputEnded)
		for n := 1; ctx.Err() == nil; n++ {
			r := newInputRecord(n)
			if err := read(r); errors.Is(err, io.EOF) || d.failure() != nil {
				return
			} else if err != nil {
				inputEnded <- fmt.Errorf("%v of the input: %v", r.location, err)
				return
			}
			size := encodedSize(&r.Record)
			watch.sent(size)
			callbacks.Add(1)
			d.client.Produce(ctx, &r.Record, func(_ *kgo.Record, err error) {
				defer callbacks.Done()
				watch.completed(size, func() {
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
	case err := <-inputEnded:
		if d.client.Flush(ctx) == nil { // it fails only if ctx ends
			callbacks.Wait() // Flush does not wait for a record that the client has refused to buffer
		}
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return errors.Join(d.failure(), err)
	}
}

// encodedSize returns about how many bytes a record takes in a request, without compression.
func encodedSize(r *kgo.Record) int {
	const recordOverhead, headerOverhead = 12, 2
	size := recordOverhead + len(r.Key) + len(r.Value)
	for _, h := range r.Headers {
		size += headerOverhead + len(h.Key) + len(h.Value)
	}
	return size
}

// completed is the callback for a produced record. A non-nil result stops the command. If the
// broker has identified a later record of a failed batch as the cause, completed returns nil until
// that record's callback, so that the error can name its position in the input.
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
	// b.record is the index of the record that the broker blamed, or unspecified (-1).
	case b.record == unspecified, b.record == 0:
		return b.batchError()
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
	return d.failed.batchError()
}

// batchError returns the batch's error, with the position of its first record.
func (b *failedBatch) batchError() error {
	return fmt.Errorf("%v was not produced: %w", b.first, b.cause)
}

// explain builds the failedBatch for r, the first record that failed. It replaces franz-go's
// generic error with the broker's reason or with advice, where there is any.
func (d *delivery) explain(r *inputRecord, err error) *failedBatch {
	b := &failedBatch{rejection: rejection{record: unspecified}, partition: r.Partition, first: r.location, cause: simplifyError(err)}
	var found rejection
	var rejectedByBroker bool
	code, hasCode := errors.AsType[*kerr.Error](err)
	if hasCode {
		found, rejectedByBroker = d.rejections.of(r.Partition, code)
	}
	switch {
	case code == kerr.MessageTooLarge && rejectedByBroker:
		b.cause = explainedError{code, fmt.Sprintf("the batch that it begins is too large for the topic; raise the topic's max.message.bytes, or lower --max-message-bytes (%s)",
			parse.FormatSize(d.maxBytes))}
	case code == kerr.MessageTooLarge:
		b.cause = explainedError{code, fmt.Sprintf("its value has %d bytes; a batch must fit both --max-message-bytes (%s) and the topic's max.message.bytes",
			len(r.Value), parse.FormatSize(d.maxBytes))}
	case found.reason != "" && !isDenial(code):
		b.rejection, b.cause = found, explainedError{code, found.reason}
	case strings.Contains(err.Error(), "invalid record partitioning choice"): // an auto-created topic lacks the partition
		b.cause = noSuchPartition(&r.Record)
	}
	return b
}
