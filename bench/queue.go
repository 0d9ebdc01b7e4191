package main

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

const (
	queueConsumers = 8
	// queueWait is short, because the last acceptances wait for a fetch that finds no records.
	queueWait = 20 * time.Millisecond
)

// queue measures share consumers that accept every record of a topic.
func queue(ctx context.Context, t *target, o options, put sink) error {
	for _, size := range o.sizes {
		n := max(1, min(o.bytes/int64(size), o.records))
		used, err := drainQueue(ctx, t, o, workload{size: size, batch: o.batch, acks: -1}, n)
		if err != nil {
			return fmt.Errorf("%s: %w", bytesText(size), err)
		}
		label := "queue " + bytesText(size)
		put(label, "records/s", float64(n)/used.elapsed.Seconds())
		used.putServerCPU(label, "µs", 1e6/float64(n), put)
	}
	return nil
}

// drainQueue measures from the first poll until the last acceptance is confirmed. The members join
// first, and cannot get far ahead meanwhile: they prefetch once.
func drainQueue(ctx context.Context, t *target, o options, w workload, n int64) (used usage, err error) {
	topic, err := freshTopic(ctx, t, o.partition)
	if err != nil {
		return used, err
	}
	defer topic.drop(ctx)
	w.topic = topic.name
	if _, _, err := fill(ctx, t, topic, franzClient{}, w, n, o.clients); err != nil {
		return used, err
	}
	ctx, cancel := context.WithTimeout(ctx, 4*retryTimeout)
	defer cancel()
	var refused firstError
	members := make([]*kgo.Client, queueConsumers)
	for i := range members {
		members[i], err = t.client(kgo.ShareGroup(topic.name), kgo.FetchMaxWait(queueWait),
			kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) { refused.promise(nil, results.Error()) }))
		if err != nil {
			return used, err
		}
		defer members[i].Close()
		if i == 0 {
			if err := startAtEarliest(ctx, members[0], topic.name); err != nil {
				return used, err
			}
		}
		members[i].AddConsumeTopics(topic.name)
	}
	if err := retry(ctx, func() error { return allAssigned(ctx, members[0], topic.name) }); err != nil {
		return used, err
	}

	var left atomic.Int64
	left.Store(n)
	group, ctx := errgroup.WithContext(ctx)
	polling, drained := context.WithCancel(ctx)
	defer drained()
	m := t.startMeter(nil)
	for _, member := range members {
		group.Go(func() error {
			for polling.Err() == nil {
				fetches := member.PollFetches(polling)
				if err := fetches.Err(); err != nil && polling.Err() == nil {
					return err
				}
				member.MarkAcks(kgo.AckAccept)
				if left.Add(-int64(fetches.NumRecords())) <= 0 {
					drained()
				}
			}
			return member.FlushAcks(ctx)
		})
	}
	err = errors.Join(group.Wait(), refused.get())
	if err == nil && left.Load() != 0 {
		err = fmt.Errorf("the consumers received %d records, not %d", n-left.Load(), n)
	}
	return m.read(), err
}

func startAtEarliest(ctx context.Context, cl *kgo.Client, group string) error {
	req := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: group,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "share.auto.offset.reset", Value: new("earliest")}},
	}}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	return kerr.ErrorForCode(resp.Resources[0].ErrorCode)
}

// allAssigned returns nil once every member has learned its partitions in the group's final epoch.
func allAssigned(ctx context.Context, cl *kgo.Client, group string) error {
	req := kmsg.ShareGroupDescribeRequest{GroupIDs: []string{group}}
	resp, err := req.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	ready := 0
	for _, g := range resp.Groups {
		for _, member := range g.Members {
			if member.MemberEpoch == g.GroupEpoch && len(member.Assignment.TopicPartitions) > 0 {
				ready++
			}
		}
	}
	if ready < queueConsumers {
		return fmt.Errorf("%d of %d members have their partitions: %w", ready, queueConsumers, kerr.CoordinatorLoadInProgress)
	}
	return nil
}
