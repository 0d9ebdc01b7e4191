package main

import (
	"context"
	"math/rand/v2"

	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/record"
)

// workload describes the records that producers write to a topic and consumers read back.
type workload struct {
	topic string
	size  int // bytes of a value
	batch int // maximum bytes of a batch
	acks  int16

	codec kgo.CompressionCodec // only for franzClient
	value func(i int64) []byte // nil: size random bytes, which preparedClient always sends
}

// values returns the function that gives each record's value.
func (w workload) values() func(i int64) []byte {
	if w.value != nil {
		return w.value
	}
	random := randomBytes(w.size)
	return func(int64) []byte { return random }
}

// client is one way to produce and consume a workload. Its methods do the setup that is not to be measured.
type client interface {
	producer(context.Context, *target, workload, []share) (worker, error)
	consumer(context.Context, *target, workload, []share) (worker, error)
}

// worker is a producer or consumer that is ready to run. A consumer returns when it has read its shares.
type worker struct {
	run   func(context.Context) error
	close func()
}

// workers run together.
type workers []worker

func (all workers) run(ctx context.Context) error {
	group, ctx := errgroup.WithContext(ctx)
	for _, one := range all {
		group.Go(func() error { return one.run(ctx) })
	}
	return group.Wait()
}

func (all workers) close() {
	for _, one := range all {
		one.close()
	}
}

// share is the number of records that a worker writes to a partition, or reads from its start.
type share struct {
	partition int32
	records   int64
}

// spread divides n records evenly among partitions.
func spread(n int64, partitions int) []int64 {
	records := make([]int64, partitions)
	for p := range records {
		records[p] = n / int64(partitions)
		if int64(p) < n%int64(partitions) {
			records[p]++
		}
	}
	return records
}

// assign deals the partitions that have records to workers.
func assign(records []int64, workers int) [][]share {
	shares := make([][]share, workers)
	for p, n := range records {
		if n > 0 {
			shares[p%workers] = append(shares[p%workers], share{int32(p), n})
		}
	}
	return shares
}

func totalRecords(shares []share) (n int64) {
	for _, s := range shares {
		n += s.records
	}
	return n
}

// recordOverhead is the most bytes that a record without key and headers has besides its value.
const recordOverhead = 15

// span is the part of a share that one batch holds.
type span struct {
	partition int32
	offset    int64
	records   int
}

// spans cuts shares into batches, and orders them so that the partitions take turns.
func (w workload) spans(shares []share) []span {
	perBatch := int64(max(1, (w.batch-record.HeaderSize)/(w.size+recordOverhead)))
	var spans []span
	for offset, more := int64(0), true; more; offset += perBatch {
		more = false
		for _, s := range shares {
			if offset < s.records {
				spans, more = append(spans, span{s.partition, offset, int(min(perBatch, s.records-offset))}), true
			}
		}
	}
	return spans
}

func randomBytes(n int) []byte {
	value := make([]byte, n)
	for i := range value {
		value[i] = byte(rand.Uint32())
	}
	return value
}

// phase is the producing or the consuming half of a workload.
type phase struct {
	setup  func(context.Context, *target, workload, []share) (worker, error)
	shares [][]share // one element for each worker
	// finish, if set, is measured too. The workers' connections are still open, because a
	// server may drop requests that it has not read yet.
	finish func() error
}

// measure runs the workers concurrently and returns what they and the server used.
func (p phase) measure(ctx context.Context, t *target, w workload) (usage, error) {
	var all workers
	defer func() { all.close() }()
	for _, shares := range p.shares {
		one, err := p.setup(ctx, t, w, shares)
		if err != nil {
			return usage{}, err
		}
		all = append(all, one)
	}
	ctx, cancel := context.WithTimeout(ctx, 2*retryTimeout)
	defer cancel()
	m := t.startMeter()
	err := all.run(ctx)
	if err == nil && p.finish != nil {
		err = p.finish()
	}
	return m.read(), err
}
