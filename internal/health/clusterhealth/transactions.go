package clusterhealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// abortTime is how long after its timeout a transaction may stay open. Kafka looks for expired ones
// every ten seconds, and the clocks of the client and the coordinator may differ.
const abortTime = time.Minute

// openTransaction is a transaction as one of its partitions sees it.
type openTransaction struct {
	partition
	producer, firstOffset int64
}

// checkTransactions finds the transactions that hold back read_committed consumers and will not end
// by themselves: their coordinator does not run them, or has failed to end them in time. Those
// count only if they are still open afterwards, because a transaction can end at any moment.
func (e *examination) checkTransactions(ctx context.Context) {
	e.summary[transactions] = "none is hanging"
	// A partition that has not returned its offsets may hide an open transaction. A finding with Since is a problem
	// that a gateway lists, such as a full disk. Its partition may still have returned its offsets, so it counts only
	// through e.unserved.
	if e.unserved || slices.ContainsFunc(e.findings, func(f Finding) bool { return f.Check == partitions && f.Since.IsZero() }) {
		e.add(transactions, Unknown, "", "not all partitions can be checked")
	}
	open := e.openTransactions(ctx)
	if len(open) == 0 {
		return
	}
	known, err := e.describeTransactions(ctx, open)
	if err != nil {
		e.add(transactions, Unknown, "", "some are open, and their coordinator does not describe them: %s", brief(err))
		return
	}
	now := time.Now()
	stillOpen := map[openTransaction]bool{}
	for _, o := range e.openTransactions(ctx) {
		stillOpen[o] = true
	}
	for _, o := range open {
		txn, listed := known[o.producer]
		what := fmt.Sprintf("the transaction of producer %d at offset %d", o.producer, o.firstOffset)
		switch deadline := time.UnixMilli(txn.StartTimestamp + int64(txn.TimeoutMillis)).Add(abortTime); {
		case !stillOpen[o]:
		case !listed:
			e.add(transactions, Unknown, o.String(), "%s is hanging, unless this user lacks DESCRIBE on its transactional ID: no coordinator lists it; %s", what, abortAdvice)
		case !txn.Topics.Lookup(o.topic, o.index) && !slices.Contains(ending, txn.State):
			e.add(transactions, Fail, o.String(), "%s is hanging: it is not the current one of %s; %s", what, txn.TxnID, abortAdvice)
		case now.After(deadline):
			e.add(transactions, Fail, o.String(), "%s is hanging: %s is in the state %s long after its timeout; see the coordinator's log", what, txn.TxnID, txn.State)
		}
	}
}

const abortAdvice = "kafka-transactions.sh abort ends it"

// ending are the states in which Kafka no longer lists the partitions that have their marker.
var ending = []string{"PrepareCommit", "PrepareAbort"}

// openTransactions asks the leaders of the partitions in e.held for the transactions that are open there.
func (e *examination) openTransactions(ctx context.Context) (open []openTransaction) {
	requests := map[int32]*kmsg.DescribeProducersRequest{}
	for _, p := range e.held {
		req := cmp.Or(requests[p.leader], kmsg.NewPtrDescribeProducersRequest())
		if n := len(req.Topics); n == 0 || req.Topics[n-1].Topic != p.topic {
			req.Topics = append(req.Topics, kmsg.DescribeProducersRequestTopic{Topic: p.topic})
		}
		t := &req.Topics[len(req.Topics)-1]
		t.Partitions = append(t.Partitions, p.index)
		requests[p.leader] = req
	}
	for leader, req := range requests {
		resp, err := req.RequestWith(ctx, e.gateway(leader))
		if err != nil {
			e.add(transactions, Unknown, "", "%s does not describe its open transactions: %s", gatewayName(leader), brief(err))
			continue
		}
		for _, t := range resp.Topics {
			for _, p := range t.Partitions {
				if err := kerr.ErrorForCode(p.ErrorCode); denied(err) {
					e.add(transactions, Unknown, "", "one is open in %s, and cannot be checked without READ on that topic", t.Topic)
				} else if err != nil {
					e.add(transactions, Unknown, "", "one is open in %s, and cannot be checked: %s", t.Topic, brief(err))
				}
				for _, producer := range p.ActiveProducers {
					if producer.CurrentTxnStartOffset >= 0 {
						open = append(open, openTransaction{partition{t.Topic, p.Partition, leader}, producer.ProducerID, producer.CurrentTxnStartOffset})
					}
				}
			}
		}
	}
	return open
}

// describeTransactions returns what the coordinators know about the producers, by producer ID.
func (e *examination) describeTransactions(ctx context.Context, open []openTransaction) (map[int64]kadm.DescribedTransaction, error) {
	ctx, cancel := context.WithTimeout(ctx, e.timeout)
	defer cancel()
	var producers []int64
	for _, o := range open {
		producers = append(producers, o.producer)
	}
	admin := kadm.NewClient(e.client)
	listed, err := admin.ListTransactions(ctx, producers, nil)
	if err != nil || len(listed) == 0 {
		return nil, err
	}
	described, err := admin.DescribeTransactions(ctx, listed.TransactionalIDs()...)
	known := map[int64]kadm.DescribedTransaction{}
	for _, txn := range described {
		known[txn.ProducerID] = txn
		err = errors.Join(err, txn.Err)
	}
	return known, err
}
