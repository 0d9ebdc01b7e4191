package history

import (
	"context"
	"fmt"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Unfenced is a request that succeeded although a newer producer has the transactional ID.
const Unfenced Kind = "unfenced"

// rawProducer is a transactional producer that sends single requests, and so ignores fatal errors.
type rawProducer struct {
	topic           topic
	transactionalID string
	id              int64
	epoch           int16
	sequence        int32
}

func initRawProducer(ctx context.Context, client *kgo.Client, tp topic, transactionalID string, timeout time.Duration) (*rawProducer, error) {
	request := kmsg.NewPtrInitProducerIDRequest()
	request.TransactionalID, request.TransactionTimeoutMillis = &transactionalID, int32(timeout.Milliseconds()) // #nosec G115 -- seconds
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return nil, err
	}
	return &rawProducer{topic: tp, transactionalID: transactionalID, id: response.ProducerID, epoch: response.ProducerEpoch}, kerr.ErrorForCode(response.ErrorCode)
}

func (p *rawProducer) String() string { return fmt.Sprintf("producer %d with epoch %d", p.id, p.epoch) }

// write relies on transaction version 2, where the request also adds the partition to the transaction.
func (p *rawProducer) write(ctx context.Context, client *kgo.Client) error {
	_, err := p.topic.produce(ctx, client, 0, &p.transactionalID, newBatch(p.String()).From(p.id, p.epoch, p.sequence).Transactional())
	if err == nil {
		p.sequence++
	}
	return err
}

func (p *rawProducer) commit(ctx context.Context, client *kgo.Client) error {
	request := kmsg.EndTxnRequest{TransactionalID: p.transactionalID, ProducerID: p.id, ProducerEpoch: p.epoch, Commit: true}
	response, err := request.RequestWith(ctx, client)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.ErrorCode)
}

// abortedLog is a topic in which nothing may ever be committed.
type abortedLog struct {
	topic
	position int64
}

// read continues to read the log, and reports whether it has an open transaction.
func (l *abortedLog) read(ctx context.Context, client *kgo.Client) (open bool, _ error) {
	fetched, next, err := l.fetch(ctx, client, Position{Partition: 0, Offset: l.position})
	if err != nil {
		return false, err
	}
	if len(fetched.Records) > 0 {
		return false, anomalyf(AbortedRead, "offset %d has a record of %s", fetched.Records[0].Offset, fetched.Records[0].Value)
	}
	l.position = next
	return fetched.LastStableOffset < fetched.HighWatermark, nil
}

// StartZombies starts a series of producers with one transactional ID. Each keeps writing and
// committing after the next has replaced it. Every other one has a transaction open by then.
func (w *Workload) StartZombies(t testing.TB) {
	t.Helper()
	z := &zombies{log: abortedLog{topic: w.createTopic(t, w.input.name+"-zombies", 1, nil)}}
	w.Repeat("zombie", z.act)
}

type zombies struct {
	log             abortedLog
	current, zombie *rawProducer
	rounds          int
}

func (z *zombies) act(ctx context.Context, client *kgo.Client) error {
	if z.rounds++; z.rounds%2 == 0 && z.zombie != nil {
		return z.tryZombie(ctx, client)
	}
	next, err := initRawProducer(ctx, client, z.log.topic, z.log.name, transactionTimeout)
	if err != nil {
		return err
	}
	z.current, z.zombie = next, z.current
	if z.rounds%4 == 1 {
		return next.write(ctx, client)
	}
	return nil
}

func (z *zombies) tryZombie(ctx context.Context, client *kgo.Client) error {
	if z.zombie.write(ctx, client) == nil {
		return anomalyf(Unfenced, "%v has written after %v replaced it", z.zombie, z.current)
	}
	if z.zombie.commit(ctx, client) == nil {
		return anomalyf(Unfenced, "%v has committed after %v replaced it", z.zombie, z.current)
	}
	_, err := z.log.read(ctx, client)
	return err
}

const (
	// abandonedTimeout is the transaction.timeout.ms of an abandoned transaction.
	abandonedTimeout = 3 * time.Second
	// abandonedGrace is how much longer the coordinator leaves a transaction with so short a timeout open.
	abandonedGrace = abandonedTimeout
)

// StartAbandoner starts a series of producers that each open a transaction and disappear. No
// transactional ID is used again, so only the timeout can end it.
func (w *Workload) StartAbandoner(t testing.TB) {
	t.Helper()
	log := abortedLog{topic: w.createTopic(t, w.input.name+"-abandoned", 1, nil)}
	var abandoned int
	var due time.Time
	w.Repeat("abandoner", func(ctx context.Context, client *kgo.Client) error {
		switch open, err := log.read(ctx, client); {
		case err != nil:
			return err
		case open && time.Now().After(due):
			return fmt.Errorf("an abandoned transaction is open %v after its deadline", time.Since(due))
		case open:
			return nil
		}
		abandoned++
		p, err := initRawProducer(ctx, client, log.topic, fmt.Sprint(log.name, "-", abandoned), abandonedTimeout)
		if err != nil {
			return err
		}
		err = p.write(ctx, client)
		due = time.Now().Add(abandonedTimeout + abandonedGrace)
		return err
	})
}
