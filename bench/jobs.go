package main

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// jobs measures how fast a worker of a share group finishes waiting jobs, for -duration or until none is left.
func jobs(ctx context.Context, t *target, o options, put sink) error {
	topic, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return err
	}
	defer topic.drop(ctx)
	waiting := min(o.records, max(2, o.bytes/smallRecord))
	w := workload{topic: topic.name, size: smallRecord, batch: networkBatch, acks: acksAll}
	if _, _, err := fill(ctx, t, topic, preparedClient{}, w, waiting, 1); err != nil {
		return err
	}
	for _, perPoll := range []int32{1, 500} {
		t.awaitIdle(ctx)
		rate, err := workJobs(ctx, t, topic, perPoll, waiting, o.duration)
		if err != nil {
			return err
		}
		put(fmt.Sprintf("share jobs, %d in each poll", perPoll), "jobs/s", rate)
	}
	return nil
}

// workJobs returns the jobs per second of a new group. Its first poll waits for the assignment, and does not count.
func workJobs(ctx context.Context, t *target, topic *topic, perPoll int32, waiting int64, duration time.Duration) (float64, error) {
	group := fmt.Sprint(topic.name, "-", perPoll)
	if err := startAtEarliest(ctx, topic.client, group); err != nil {
		return 0, err
	}
	worker, err := t.client(kgo.ShareGroup(group), kgo.ConsumeTopics(topic.name), kgo.ShareMaxRecords(perPoll), kgo.ShareMaxRecordsStrict())
	if err != nil {
		return 0, err
	}
	defer worker.Close()
	first, err := finishJobs(ctx, worker)
	began, done := time.Now(), int64(0)
	for err == nil && first+done < waiting && time.Since(began) < duration {
		var n int64
		n, err = finishJobs(ctx, worker)
		done += n
	}
	return float64(done) / time.Since(began).Seconds(), err
}

// finishJobs polls once, and waits until the server has stored the acknowledgements.
func finishJobs(ctx context.Context, worker *kgo.Client) (int64, error) {
	ctx, cancel := context.WithTimeout(ctx, retryTimeout)
	defer cancel()
	fetches := worker.PollFetches(ctx)
	worker.MarkAcks(kgo.AckAccept, fetches.Records()...)
	return int64(fetches.NumRecords()), cmp.Or(fetches.Err(), worker.FlushAcks(ctx))
}

// startAtEarliest makes a new share group begin with the first record.
func startAtEarliest(ctx context.Context, cl *kgo.Client, group string) error {
	response, err := configureStart(group, kmsg.IncrementalAlterConfigOpSet).RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(response.Resources[0].ErrorCode)
}
