package history

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// basicPause follows each round of Basic's producers. There are only two, so with the usual pause
// a kill would seldom come between a write and its acknowledgement.
const basicPause = 2 * time.Millisecond

// Basic is a workload without transactions: an idempotent producer, one without idempotence,
// and a cooperative group. Its clients wait out a fault, so a request without a response, or
// a rebalance, is the broker's doing.
type Basic struct {
	*Workload
	Generations *Generations

	plainProducer int // the ID of the one without idempotence

	// The group stops after the producers, so that it can read their last records.
	groupCtx    context.Context
	cancelGroup context.CancelFunc
	members     sync.WaitGroup

	// trimmed holds the records that Trim has deleted, and starts the offsets that follow them.
	trimmed []Record
	starts  [partitions]int64
}

// StartBasic creates the topic and starts the clients. It returns once all have made progress.
func StartBasic(t testing.TB, brokers []string, topic string, options ...kgo.Opt) *Basic {
	t.Helper()
	options = append(options, kgo.RequestTimeoutOverhead(time.Minute), kgo.FetchIsolationLevel(kgo.ReadUncommitted()))
	b := &Basic{Workload: newWorkload(t, Config{Brokers: brokers, Topic: topic, Options: options}), Generations: newGenerations()}
	b.groupCtx, b.cancelGroup = context.WithCancel(context.Background())
	t.Cleanup(b.stopGroup)

	plain := b.newProducer("plain")
	plain.newClient = b.clientsWith(kgo.DisableIdempotentWrite(), kgo.MaxProduceRequestsInflightPerBroker(1))
	b.plainProducer = plain.id
	for _, p := range []*producer{plain, b.newProducer("idempotent")} {
		p.pause = basicPause
		p.flushTimeout = recoveryTimeout
		b.run(p.name, p.run)
	}
	for partition := range int32(partitions) {
		b.recorder.expect(committer(partition))
	}
	for range consumers {
		b.AddMember()
	}
	b.AwaitProgress(t)
	return b
}

// clientsWith returns a constructor whose options override those of its caller.
func (b *Basic) clientsWith(overrides ...kgo.Opt) func(...kgo.Opt) *kgo.Client {
	return func(options ...kgo.Opt) *kgo.Client { return b.newClient(append(options, overrides...)...) }
}

// AddMember starts another member of the group, and does not wait for it.
func (b *Basic) AddMember() {
	c := &consumer{topic: b.input.name, recorder: b.recorder, runs: map[int32][]Record{}}
	gain := func(_ context.Context, client *kgo.Client, gained map[string][]int32) {
		b.Generations.gain(client, gained[c.topic])
	}
	lose := func(_ context.Context, client *kgo.Client, lost map[string][]int32) {
		c.endRuns()
		b.Generations.lose(client, lost[c.topic])
	}
	newClient := b.clientsWith(
		kgo.Balancers(kgo.CooperativeStickyBalancer()),
		kgo.SessionTimeout(30*time.Second),
		kgo.RebalanceTimeout(time.Minute),
		kgo.RetryTimeout(5*time.Second), // A member neither polls nor rejoins while it retries a commit.
		kgo.OnPartitionsAssigned(gain),
		kgo.OnPartitionsRevoked(lose),
		kgo.OnPartitionsLost(lose),
	)
	b.members.Go(func() { c.run(b.groupCtx, newClient) })
}

func (b *Basic) stopGroup() {
	b.cancelGroup()
	b.members.Wait()
}

// committed returns each partition's highest offset whose commit was acknowledged.
func (b *Basic) committed() (offsets [partitions]int64) {
	for _, commit := range b.History().Commits {
		if commit.Acknowledged {
			offsets[commit.Partition] = max(offsets[commit.Partition], commit.Offset)
		}
	}
	return offsets
}

// Trim deletes half of the records that the group has committed. It reads them first, so that
// Verify can still check the whole log.
func (b *Basic) Trim(t testing.TB) {
	t.Helper()
	client := b.newClient()
	defer client.Close()
	var before kadm.Offsets
	for partition := range int32(partitions) {
		start := (b.starts[partition] + b.committed()[partition]) / 2
		for offset := b.starts[partition]; offset < start; {
			var fetched kgo.FetchPartition
			retry(t, func(ctx context.Context) (err error) {
				fetched, offset, err = b.input.fetch(ctx, client, Position{Partition: partition, Offset: offset})
				return err
			})
			for _, r := range fetched.Records {
				if r.Offset < start {
					b.trimmed = append(b.trimmed, decode(r))
				}
			}
		}
		b.starts[partition] = start
		before.AddOffset(b.input.name, partition, start, -1)
	}
	deleted, err := kadm.NewClient(client).DeleteRecords(t.Context(), before)
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	deleted.Each(func(d kadm.DeleteRecordsResponse) { require.Equal(t, b.starts[d.Partition], d.LowWatermark) })
}

// CheckOffsets requires each partition to start where Trim left it, and to have its acknowledged commits.
func (b *Basic) CheckOffsets(t testing.TB) {
	t.Helper()
	admin, name, acknowledged := kadm.NewClient(b.newClient()), b.input.name, b.committed()
	defer admin.Close()
	starts, err := admin.ListStartOffsets(t.Context(), name)
	require.NoError(t, err)
	require.NoError(t, starts.Error())
	commits, err := admin.FetchOffsets(t.Context(), name)
	require.NoError(t, err)
	require.NoError(t, commits.Error())
	for partition := range int32(partitions) {
		require.Equal(t, b.starts[partition], starts[name][partition].Offset, "the start of partition %d", partition)
		require.GreaterOrEqual(t, commits[name][partition].At, acknowledged[partition], "the committed offset of partition %d", partition)
	}
}

// Verify stops the workload and fails the test if its history has an anomaly. Every record
// must also be acknowledged, and reach the group.
func (b *Basic) Verify(t testing.TB) {
	t.Helper()
	b.AwaitProgress(t)
	b.shutDown()
	h := b.History()
	for _, send := range h.Sends {
		require.True(t, send.Acknowledged, "%v is not acknowledged; failures: %v", send.Value, h.Failures)
	}
	// If the group never gets all records, the checks below name those that it lacks.
	for deadline := time.Now().Add(recoveryTimeout); len(b.History().Read) < len(h.Sends) && time.Now().Before(deadline); {
		time.Sleep(pause)
	}
	b.stopGroup()
	require.NoError(t, b.recorder.err())
	b.CheckOffsets(t)

	log := b.readLog(t, b.input)
	h = b.History()
	h.Log = slices.Concat(b.trimmed, log)
	t.Logf("%d sends, %d commits, %d records in the log, %d deleted", len(h.Sends), len(h.Commits), len(log), len(b.trimmed))
	fail(t, unread(h))
	fail(t, withoutRetries(h, b.plainProducer).Check())
}

// unread reports the records of the log that are in no run.
func unread(h History) (anomalies []Anomaly) {
	read := map[Record]bool{}
	for _, r := range slices.Concat(h.Runs...) {
		read[r] = true
	}
	for _, r := range h.Log {
		if !read[r] {
			anomalies = append(anomalies, anomalyf(Skipped, "the group did not get %v", r))
		}
	}
	return anomalies
}

// withoutRetries keeps only the first copy of each record of a producer without idempotence.
// The acknowledgement of a later copy counts for the first, if the log has that later copy.
// It overwrites the slices of h.
func withoutRetries(h History, producer int) History {
	first, retries := map[Value]Record{}, map[Record]bool{}
	for _, r := range h.Log {
		if _, seen := first[r.Value]; seen {
			retries[r] = true
		} else if r.Producer == producer {
			first[r.Value] = r
		}
	}
	isRetry := func(r Record) bool { return retries[r] }
	h.Log = slices.DeleteFunc(h.Log, isRetry)
	for i, run := range h.Runs {
		h.Runs[i] = slices.DeleteFunc(run, isRetry)
	}
	for i, send := range h.Sends {
		if isRetry(send.Record) {
			h.Sends[i].Record = first[send.Value]
		}
	}
	return h
}
