package clienttest

import (
	"context"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

// Transactor adapts the transactional producer of one library. Its topics have three partitions.
type Transactor interface {
	// Init creates the producer, which fences earlier ones with the same transactional ID.
	Init(ctx context.Context, id string) error
	// Send begins a transaction and writes value i to partition i%3. It returns when all are acknowledged.
	Send(ctx context.Context, topic string, values []string) error
	// End commits or aborts the transaction.
	End(ctx context.Context, commit bool) error
	// Copy joins a group and reads count records with read_committed, from the committed offsets or the start.
	// In one transaction, it writes their values to another topic and sends their offsets. Then it ends the
	// transaction and leaves the group.
	Copy(ctx context.Context, c Copy) error
	Close() error
}

// Copy is the argument of Transactor.Copy.
type Copy struct {
	Group, From, To string
	Count           int
	Commit          bool
	// Metadata, unless empty, is sent with each offset.
	Metadata string
}

// fenced matches each library's wording of PRODUCER_FENCED and INVALID_PRODUCER_EPOCH.
const fenced = `(?i)fenced|old epoch|newer producer|INVALID_?PRODUCER_?EPOCH|code = 90`

// RunTransactions tests commit, abort, fencing, consume-transform-produce and refused batches with one library, on each Storage
// that supports transactions.
func RunTransactions(t *testing.T, open func(t *testing.T, addr string) Transactor) {
	Each(t, func(t *testing.T, _ Storage, addr string) {
		o := NewObserver(t, addr)
		o.NeedTransactions(t)
		ctx, cancel := context.WithTimeout(t.Context(), scenarioTime)
		defer cancel()
		id, group, in, out := Unique(t, "id"), Unique(t, "group"), o.NewTopic(t, "in", 3), o.NewTopic(t, "out", 3)
		first, second := open(t, addr), open(t, addr)
		defer first.Close() // which may fail, as it is fenced
		defer func() { require.NoError(t, second.Close()) }()

		require.NoError(t, first.Init(ctx, id))
		committed := numbered("first")
		require.NoError(t, first.Send(ctx, in, committed))
		stable, err := o.Admin.ListCommittedOffsets(ctx, in)
		require.NoError(t, err)
		require.Zero(t, stable[in][0].Offset, "the last stable offset during the transaction")
		require.NoError(t, first.End(ctx, true))
		require.ElementsMatch(t, committed, o.ReadCommitted(t, in))

		require.NoError(t, first.Send(ctx, in, numbered("aborted")))
		require.NoError(t, first.End(ctx, false))
		require.ElementsMatch(t, committed, o.ReadCommitted(t, in))

		require.NoError(t, first.Send(ctx, in, numbered("fenced")))
		require.NoError(t, second.Init(ctx, id))
		err = first.End(ctx, true)
		require.Error(t, err, "the commit of a fenced producer")
		require.Regexp(t, fenced, err.Error())
		require.NoError(t, second.Send(ctx, in, numbered("second")))
		require.NoError(t, second.End(ctx, true))
		committed = append(committed, numbered("second")...)
		require.ElementsMatch(t, committed, o.ReadCommitted(t, in))

		job := Copy{Group: group, From: in, To: out, Count: len(committed)}
		require.NoError(t, second.Copy(ctx, job))
		require.Empty(t, o.ReadCommitted(t, out))
		require.Empty(t, o.Committed(t, group, in))
		job.Commit = true
		require.NoError(t, second.Copy(ctx, job))
		require.ElementsMatch(t, committed, o.ReadCommitted(t, out))
		// Each of the four transactions has two records and a marker in every partition.
		Await(t, "the committed offsets", func() bool { return len(o.Committed(t, group, in)) == 3 })
		require.Equal(t, Offsets{0: 11, 1: 11, 2: 11}, o.Committed(t, group, in))

		third := open(t, addr)
		defer func() { require.NoError(t, third.Close()) }()
		refusedInTransaction(ctx, t, o, third)
	})
}

func numbered(prefix string) (values []string) {
	for i := range 6 {
		values = append(values, prefix+"-"+strconv.Itoa(i))
	}
	return values
}

// Option points a gateway of gatewaytest.Start at the storage, for tests that add modules of their own.
func (s Storage) Option() gatewaytest.Option { return gatewaytest.Config(s.configure) }

// HasTransactions reports whether the broker advertises transactions.
func (o Observer) HasTransactions(t testing.TB) bool {
	brokers, err := o.Admin.ApiVersions(t.Context())
	require.NoError(t, err)
	_, _, advertised := brokers.Sorted()[0].KeyVersions(kmsg.EndTxn.Int16())
	return advertised
}

// NeedTransactions skips the test if the broker's storage does not support transactions.
func (o Observer) NeedTransactions(t testing.TB) {
	if !o.HasTransactions(t) {
		t.Skip("the storage does not support transactions")
	}
}

// NewTopic creates a topic with a unique name.
func (o Observer) NewTopic(t testing.TB, what string, partitions int32) string {
	topic := Unique(t, what)
	_, err := o.Admin.CreateTopic(t.Context(), partitions, 1, nil, topic)
	require.NoError(t, err)
	o.AwaitPartitions(t, topic, int(partitions))
	return topic
}

// ReadCommitted waits until a topic has no open transaction, and returns its committed values.
func (o Observer) ReadCommitted(t testing.TB, topic string) (values []string) {
	t.Helper()
	for _, r := range o.CommittedRecords(t, topic) {
		values = append(values, string(r.Value))
	}
	return values
}

// CommittedRecords waits until a topic has no open transaction, and returns its committed records.
func (o Observer) CommittedRecords(t testing.TB, topic string) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), patience)
	defer cancel()
	ends, err := o.Admin.ListEndOffsets(ctx, topic)
	require.NoError(t, err)
	require.NoError(t, ends.Error())
	client, err := kgo.NewClient(kgo.SeedBrokers(o.addr), kgo.ConsumeTopics(topic), kgo.FetchMaxWait(100*time.Millisecond),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.KeepControlRecords())
	require.NoError(t, err)
	defer client.Close()
	next := map[int32]int64{}
	for partition, end := range ends[topic] {
		for next[partition] < end.Offset {
			fetches := client.PollFetches(ctx)
			require.NoError(t, fetches.Err(), "partition %d of %s is stable up to %d of %d", partition, topic, next[partition], end.Offset)
			fetches.EachRecord(func(r *kgo.Record) { records, next[r.Partition] = append(records, r), r.Offset+1 })
		}
	}
	return slices.DeleteFunc(records, func(r *kgo.Record) bool { return r.Attrs.IsControl() })
}

// TransactionScript adapts a library of another language, with the protocol of [Script] and these ops:
//
//	init  id
//	send  topic, values
//	end   commit
//	copy  group, source, target, count, commit, and metadata unless it is empty
func TransactionScript(t *testing.T, addr string, command ...string) Transactor {
	s, err := startScript(t, addr, command)
	require.NoError(t, err)
	return transactionScript{s}
}

type transactionScript struct{ *script }

func (s transactionScript) Init(ctx context.Context, id string) error {
	return s.ask(ctx, "init", map[string]any{"id": id}, nil)
}

func (s transactionScript) Send(ctx context.Context, topic string, values []string) error {
	return s.ask(ctx, "send", map[string]any{"topic": topic, "values": values}, nil)
}

func (s transactionScript) End(ctx context.Context, commit bool) error {
	return s.ask(ctx, "end", map[string]any{"commit": commit}, nil)
}

func (s transactionScript) Copy(ctx context.Context, c Copy) error {
	args := map[string]any{"group": c.Group, "source": c.From, "target": c.To, "count": c.Count, "commit": c.Commit}
	if c.Metadata != "" {
		args["metadata"] = c.Metadata
	}
	return s.ask(ctx, "copy", args, nil)
}
