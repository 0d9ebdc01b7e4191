package history

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// maxInFlight is the number of unacknowledged records at which a producer waits.
	maxInFlight = 300

	transactionSize = 10
	abortEvery      = 4
	// transactionTimeout is for clients without input. Copiers have copyTimeout.
	transactionTimeout = 30 * time.Second
)

// AnyKeyPrefix begins every KeyPrefix.
const AnyKeyPrefix = "partition-"

// KeyPrefix begins the key of every record in a partition. A proxy can tell by it which partition
// a request or a response is about, whatever the protocol.
func KeyPrefix(partition int32) string { return fmt.Sprintf("%s%d:", AnyKeyPrefix, partition) }

// key returns a record's key, which is not a part of any other.
func key(partition int32, v Value) []byte { return fmt.Appendf(nil, "%s%v;", KeyPrefix(partition), v) }

// producer sends numbered records to each partition in turn.
type producer struct {
	id        int
	name      string
	topic     string
	recorder  *recorder
	newClient func(...kgo.Opt) *kgo.Client
	sequence  int

	varied, uncompressed bool
	padding              int
	pause                time.Duration // between two rounds of run
	flushTimeout         time.Duration // for the last records of run
}

// send produces the next record, and calls done with the result after recording it.
func (p *producer) send(client *kgo.Client, done func(error)) Value {
	value, partition, start := Value{Producer: p.id, Sequence: p.sequence}, int32(p.sequence%partitions), p.recorder.now()
	record := &kgo.Record{Partition: partition, Key: key(partition, value), Value: []byte(value.String()), Timestamp: time.Now()}
	if p.varied {
		vary(record, value)
	}
	if p.padding > 0 {
		record.Headers = append(record.Headers, kgo.RecordHeader{Key: "padding", Value: bytes.Repeat([]byte{'.'}, p.padding)})
	}
	content := contentOf(value, record)
	p.sequence++
	client.Produce(context.Background(), record, func(r *kgo.Record, err error) {
		p.recorder.addSend(Send{Record: Record{Value: value, Position: Position{Partition: r.Partition, Offset: r.Offset}}, Acknowledged: err == nil})
		p.recorder.addSent(content, partition, err == nil)
		if err == nil {
			p.recorder.addStored(partition, start)
		}
		done(err)
	})
	return value
}

// run sends without waiting for acknowledgements. The client retries without limit, so a
// failed send means that the broker lost the producer's state or gave a fatal error.
func (p *producer) run(ctx context.Context) {
	var inFlight sync.WaitGroup
	defer inFlight.Wait()
	options := []kgo.Opt{kgo.StopProducerOnDataLossDetected()}
	if p.uncompressed {
		options = append(options, kgo.ProducerBatchCompression(kgo.NoCompression()))
	}
	client := p.newClient(options...)
	defer client.Close()

	// The producer stops at its first failure, which the records behind it would only repeat.
	running, stop := context.WithCancel(ctx)
	defer stop()
	defer p.recorder.addProgress(p.name, forever)
	for p.recorder.rest(running, p.pause) {
		if client.BufferedProduceRecords() >= maxInFlight {
			continue
		}
		start := p.recorder.now()
		for range partitions {
			inFlight.Add(1)
			p.send(client, func(err error) {
				defer inFlight.Done()
				if p.recorder.attempt(running, p.name, 0).ok(Produce, err) {
					p.recorder.addProgress(p.name, start)
				} else {
					stop()
				}
			})
		}
	}
	flushCtx, cancel := context.WithTimeout(context.Background(), p.flushTimeout)
	defer cancel()
	_ = client.Flush(flushCtx) // What remains is recorded as unacknowledged.
}

// runTransactional replaces its client after an error, as an application would. The new
// client has the same transactional id, which ends the transaction of the old one.
func (p *producer) runTransactional(ctx context.Context) {
	for n := 0; ctx.Err() == nil; {
		client := p.newClient(kgo.TransactionalID(fmt.Sprint(p.topic, "-", p.id)), kgo.TransactionTimeout(transactionTimeout))
		for ok := p.recorder.initialize(ctx, p.name, client); p.recorder.rest(ctx, pause) && ok; n++ {
			ok = p.transact(client, n%abortEvery != abortEvery-1)
		}
		client.Close()
	}
}

// transact runs one transaction, and reports whether the client is still usable.
func (p *producer) transact(client *kgo.Client, commit bool) bool {
	start := p.recorder.now()
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	defer closeWhenDone(ctx, client.Close)()
	attempt := p.recorder.attempt(context.Background(), p.name, transactionTimeout)
	if !attempt.ok(Produce, client.BeginTransaction()) {
		return false
	}
	transaction := Transaction{Outcome: Aborted}
	defer func() { p.recorder.addTransaction(transaction) }()

	results := make(chan error, transactionSize)
	for range transactionSize {
		transaction.Values = append(transaction.Values, p.send(client, func(err error) { results <- err }))
	}
	var err error
	for range transactionSize {
		err = cmp.Or(err, <-results)
	}
	if !attempt.ok(Produce, err) {
		return false
	}
	if !commit {
		return attempt.ok(End, client.EndTransaction(ctx, kgo.TryAbort))
	}
	transaction.Outcome = Undecided
	if !attempt.ok(End, client.EndTransaction(ctx, kgo.TryCommit)) {
		return false
	}
	transaction.Outcome = Committed
	p.recorder.addProgress(p.name, start)
	return true
}
