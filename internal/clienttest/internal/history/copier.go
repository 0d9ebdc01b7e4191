package history

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	copyTimeout = time.Minute
	// maxCopied limits the records in one transaction.
	maxCopied = 2000
)

// The copiers of a group. franz-go takes the place of librdkafka if that is missing.
const (
	franzCopier = iota
	librdkafkaCopier
	javaCopier
	copiers
)

// copyJob is a group that copies the input to the topic with the group's name.
type copyJob struct {
	// kind is the group protocol, "classic" or "consumer", or "slow" for a slowCopier.
	kind          string
	input, output topic
	recorder      *recorder
	newClient     func(...kgo.Opt) *kgo.Client
}

func (w *Workload) newCopyJob(t testing.TB, kind string) copyJob {
	return copyJob{kind, w.input, w.createTopic(t, w.input.name+"-"+kind, partitions, nil), w.recorder, w.newClient}
}

func (j copyJob) group() string { return j.output.name }

// copier returns a copier's name, which is also its transactional id.
func (j copyJob) copier(index int) string { return fmt.Sprint(j.group(), "-copier-", index) }

func (j copyJob) producerOptions(index int) []kgo.Opt {
	return []kgo.Opt{kgo.TransactionalID(j.copier(index)), kgo.TransactionTimeout(copyTimeout), kgo.DefaultProduceTopic(j.output.name)}
}

func (w *Workload) startCopiers() {
	for _, job := range w.copies {
		if job.kind == "slow" {
			w.run(job.copier(0), slowCopier{job}.run)
			continue
		}
		for index := range copiers {
			if index == franzCopier || index == librdkafkaCopier && w.config.Python == "" {
				w.run(job.copier(index), func(ctx context.Context) { job.runSessions(ctx, w.clientOptions(), index) })
			}
		}
	}
}

// runSessions copies with franz-go's own exactly-once session, which it replaces after an error.
func (j copyJob) runSessions(ctx context.Context, options []kgo.Opt, index int) {
	options = append(append(options, j.producerOptions(index)...), groupOptions(j.group(), j.input.name)...)
	if j.kind == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	for ctx.Err() == nil {
		session, err := kgo.NewGroupTransactSession(options...)
		if err != nil {
			j.recorder.addError(err)
			return
		}
		// The offsets in the previous session's transaction would block the group.
		for ok := j.recorder.initialize(ctx, j.copier(index), session.Client()); j.recorder.rest(ctx, longPause) && ok; {
			ok = j.copyOnce(ctx, session, j.copier(index))
		}
		session.Close()
	}
}

// copyOnce reports whether the session is still usable. After a rebalance, the session aborts without an error.
func (j copyJob) copyOnce(ctx context.Context, session *kgo.GroupTransactSession, name string) bool {
	records := session.PollRecords(ctx, maxCopied).Records()
	if len(records) == 0 {
		return true
	}
	start, attempt := j.recorder.now(), j.recorder.attempt(ctx, name, copyTimeout)
	defer closeWhenDone(ctx, session.Close)()
	if !attempt.ok(Produce, session.Begin()) || !attempt.ok(Produce, session.ProduceSync(ctx, copiesOf(records)...).FirstErr()) {
		return false
	}
	committed, err := session.End(ctx, kgo.TryCommit)
	if committed {
		j.recorder.addProgress(name, start)
	}
	if err != nil && strings.HasPrefix(err.Error(), "unable to commit transaction offsets") {
		return attempt.ok(SendOffsets, err)
	}
	return attempt.ok(End, err)
}

func copiesOf(records []*kgo.Record) (copies []*kgo.Record) {
	for _, r := range records {
		copies = append(copies, &kgo.Record{Partition: r.Partition, Value: r.Value})
	}
	return copies
}

// committedOffsets fails while a transaction holds offsets of the group.
func (j copyJob) committedOffsets(ctx context.Context, client *kgo.Client) (map[int32]int64, error) {
	fetched, err := kadm.NewClient(client).FetchOffsets(kadm.RequireStable(ctx), j.group())
	if err != nil {
		return nil, err
	}
	offsets := map[int32]int64{}
	fetched.Each(func(o kadm.OffsetResponse) { offsets[o.Partition] = max(o.At, 0) })
	return offsets, fetched.Error()
}

// readCopy ends the transactions that the stopped copiers have left open, and reads their result.
func (w *Workload) readCopy(t testing.TB, job copyJob) Copy {
	t.Helper()
	for index := range copiers {
		retry(t, func(ctx context.Context) error {
			client := w.newClient(job.producerOptions(index)...)
			defer client.Close()
			_, _, err := client.ProducerID(ctx)
			return err
		})
	}
	output := Copy{Group: job.group(), Log: w.readLog(t, job.output)}
	require.NotEmpty(t, output.Log, job.group())
	client := w.newClient()
	defer client.Close()
	retry(t, func(ctx context.Context) (err error) {
		output.Offsets, err = job.committedOffsets(ctx, client)
		return err
	})
	return output
}

// retry repeats a step until it succeeds. On a busy machine, a short lease can expire without a fault.
func retry(t testing.TB, step func(context.Context) error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), recoveryTimeout)
	defer cancel()
	for err := step(ctx); err != nil; err = step(ctx) {
		time.Sleep(longPause)
		require.NoError(t, ctx.Err(), "last error: %v", err)
	}
}
