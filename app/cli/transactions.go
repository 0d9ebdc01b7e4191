package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// transactions returns the "transactions" command, which only holds subcommands.
func transactions(o *options) *cobra.Command {
	return family("transactions", "List, describe and abort transactions",
		transactionsList(o), transactionsDescribe(o), transactionsAbort(o))
}

// These are the transaction states that the "abort" command needs to distinguish.
const (
	stateEmpty          = "Empty"   // the producer has not begun a transaction
	stateOngoing        = "Ongoing" // the outcome is not decided
	statePrepareCommit  = "PrepareCommit"
	stateCompleteCommit = "CompleteCommit"
)

var transactionStates = []string{stateEmpty, stateOngoing, statePrepareCommit, "PrepareAbort", stateCompleteCommit, "CompleteAbort", "PrepareEpochFence", "Dead"}

// transactionRow is a transactional ID in a list.
type transactionRow struct {
	ID         string `json:"transactional_id"`
	State      string `json:"state"`
	ProducerID int64  `json:"producer_id"`
	// ProducerIDString is for readers such as JavaScript, which round numbers above 2^53.
	ProducerIDString int64 `json:"producer_id_string,string"`
	Coordinator      int32 `json:"coordinator"`
}

func newTransactionRow(id, state string, producerID int64, coordinator int32) transactionRow {
	return transactionRow{ID: id, State: state, ProducerID: producerID, ProducerIDString: producerID, Coordinator: coordinator}
}

type transactionRows []transactionRow

func (rows transactionRows) table(t *table) {
	t.row("TRANSACTIONAL-ID", "STATE", "PRODUCER-ID", "COORDINATOR")
	for _, r := range rows {
		t.row(r.ID, r.State, r.ProducerID, r.Coordinator)
	}
}

func transactionsList(o *options) *cobra.Command {
	var states []string
	c := &cobra.Command{Use: "list", Short: "List transactional IDs and the state of their latest transaction", Args: none,
		Example: "  kafka-gateway transactions list --state Ongoing",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, _ []string) (_ result, err error) {
			for i := range states { // a broker lists nothing for a state that is misspelled
				if states[i], err = parse.Enum(states[i], transactionStates...); err != nil {
					return nil, UsageError{fmt.Errorf("--state: %w", err)}
				}
			}
			found, err := admin.ListTransactions(ctx, nil, states) // nil: no filter by producer ID
			if err != nil && len(found) == 0 {
				return nil, simplifyError(err)
			}
			rows := transactionRows{}
			for _, txn := range found.Sorted() {
				rows = append(rows, newTransactionRow(txn.TxnID, txn.State, txn.ProducerID, txn.Coordinator))
			}
			return rows, err
		})}
	c.Flags().StringSliceVar(&states, "state", nil, "list only these states, such as Ongoing,PrepareCommit")
	return c
}

// transactionDetails is a transactional ID with its latest transaction.
type transactionDetails struct {
	transactionRow
	ProducerEpoch int16                  `json:"producer_epoch"`
	TimeoutMillis int32                  `json:"timeout_ms"`
	Started       int64                  `json:"start_timestamp"` // ms since the epoch; −1: there was no transaction
	Partitions    []transactionPartition `json:"partitions"`
}

type transactionPartition struct {
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	FirstOffset int64  `json:"first_offset"` // −1: unknown, or nothing is written yet
}

type transactionDetailsList []transactionDetails

func (all transactionDetailsList) table(t *table) {
	for i, txn := range all {
		if i > 0 {
			t.gap()
		}
		var started timeFlag // used only to format the time
		if txn.Started >= 0 {
			started.Time = time.UnixMilli(txn.Started)
		}
		t.row("transactional-id", txn.ID)
		t.row("state", txn.State)
		t.row("producer-id", txn.ProducerID)
		t.row("producer-epoch", txn.ProducerEpoch)
		t.row("coordinator", txn.Coordinator)
		t.row("started", &started)
		t.row("timeout", time.Duration(txn.TimeoutMillis)*time.Millisecond)
		if len(txn.Partitions) > 0 {
			t.gap()
			t.row("TOPIC", "PARTITION", "FIRST-OFFSET")
		}
		for _, p := range txn.Partitions {
			t.row(p.Topic, p.Partition, formatNumber(p.FirstOffset))
		}
	}
}

func transactionsDescribe(o *options) *cobra.Command {
	return &cobra.Command{
		Use: "describe TRANSACTIONAL_ID...", Short: "Show the producer, start time and partitions of transactions", Args: requireNames("transactional ID"),
		Long: "Show the producer, start time and partitions of transactions.\n\n" +
			"FIRST-OFFSET is the transaction's first record, where read_committed consumers wait.\n" +
			`It requires READ permission on the topic and shows "-" without it.`,
		Example: "  kafka-gateway transactions describe checkout-1",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, ids []string) (result, error) {
			all, failures := transactionDetailsList{}, error(nil)
			for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
				txn, err := describeTransaction(ctx, admin, id)
				if err != nil {
					failures = errors.Join(failures, fmt.Errorf("%s: %w", id, err))
					continue
				}
				all = append(all, transactionDetails{
					newTransactionRow(id, txn.State, txn.ProducerID, txn.Coordinator),
					txn.ProducerEpoch, txn.TimeoutMillis, txn.StartTimestamp, transactionPartitions(ctx, admin, txn),
				})
			}
			if len(all) == 0 {
				return nil, failures
			}
			return all, failures
		})}
}

// describeTransaction describes one transactional ID, and retries while the coordinator is not ready.
// IDs are not batched, because kadm fails a whole request if authorization is denied for one of them.
func describeTransaction(ctx context.Context, admin adminClient, id string) (kadm.DescribedTransaction, error) {
	for {
		described, err := admin.DescribeTransactions(ctx, id)
		var txn kadm.DescribedTransaction
		if err == nil {
			txn, err = described.On(id, func(txn *kadm.DescribedTransaction) error { return txn.Err })
		}
		if err = simplifyError(err); !coordinatorNotReady(err) || !pauseBeforeRetry(ctx) {
			return txn, err
		}
	}
}

// transactionPartitions lists the partitions of a transaction, each with the offset of the
// transaction's first record if DescribeProducers returns it.
func transactionPartitions(ctx context.Context, admin adminClient, txn kadm.DescribedTransaction) []transactionPartition {
	rows := []transactionPartition{}
	for _, topic := range txn.Topics.Sorted() {
		var ofTopic kadm.TopicsSet
		ofTopic.Add(topic.Topic, topic.Partitions...)
		producers, _ := admin.DescribeProducers(ctx, ofTopic) // the offsets are optional
		for _, p := range topic.Partitions {
			row := transactionPartition{topic.Topic, p, -1}
			if producer, ok := producers[topic.Topic].Partitions[p].ActiveProducers[txn.ProducerID]; ok {
				row.FirstOffset = producer.CurrentTxnStartOffset
			}
			rows = append(rows, row)
		}
	}
	return rows
}

func transactionsAbort(o *options) *cobra.Command {
	var dryRun bool
	c := &cobra.Command{
		Use: "abort TRANSACTIONAL_ID...", Short: "Abort open transactions and fence their producers", Args: requireNames("transactional ID"),
		Long: "Abort open transactions in all their partitions, and fence their producers, which must\n" +
			"then be restarted. An ID without an open transaction is left alone. If the producer\n" +
			"commits at the same moment, its commit may come first and then stands.",
		Example: "  kafka-gateway transactions abort checkout-1 --dry-run",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, ids []string) (result, error) {
			var report changeReport
			for _, id := range slices.Compact(slices.Sorted(slices.Values(ids))) {
				switch txn, err := describeTransaction(ctx, admin, id); {
				case err != nil:
					report.add(id, "", err)
				case txn.State != stateOngoing:
					report.add(id, "", fmt.Errorf("there is no transaction to abort: the state is %s", txn.State))
				case dryRun:
					partitions := 0
					txn.Topics.Each(func(string, int32) { partitions++ })
					report.add(id, "would be aborted in "+english.Plural(partitions, "partition", ""), nil)
				default:
					outcome, err := fenceProducer(ctx, admin, txn)
					report.add(id, outcome, err)
				}
			}
			return report.resultAndErrors()
		})}
	c.Flags().BoolVar(&dryRun, "dry-run", false, "show what would be aborted, and change nothing")
	return c
}

// fenceProducer aborts a transaction by sending InitProducerId for its transactional ID, as a new
// producer would. The coordinator then aborts the transaction in all its partitions. Writing abort
// markers directly would not fence the producer, which could still commit the other partitions.
//
// Before each retry, fenceProducer describes the ID again: a fenced application often restarts at
// once, and its next transaction must not be aborted too.
func fenceProducer(ctx context.Context, admin adminClient, txn kadm.DescribedTransaction) (outcome string, err error) {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = &txn.TxnID, txn.TimeoutMillis
	for {
		resp, err := req.RequestWith(ctx, admin.kgoClient)
		if err == nil {
			err = kerr.ErrorForCode(resp.ErrorCode)
		}
		// Kafka returns CONCURRENT_TRANSACTIONS until it has written the markers.
		if retry := errors.Is(err, kerr.ConcurrentTransactions) || coordinatorNotReady(err); !retry || !pauseBeforeRetry(ctx) {
			return "aborted; its producer is fenced", err
		}
		switch current, err := describeTransaction(ctx, admin, txn.TxnID); {
		case err != nil:
			return "", err
		case current.State == stateEmpty, current.StartTimestamp > txn.StartTimestamp:
			return "ended; the ID is in use again, and its current producer is left alone", nil
		case current.State == statePrepareCommit, current.State == stateCompleteCommit:
			return "", errors.New("the producer committed first")
		}
	}
}
