package main

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

const (
	// writeInterval is the time between two attempts to write, and so the resolution of the figures.
	writeInterval = 100 * time.Millisecond
	// settleTime lets standbys start and connections open before an event.
	settleTime = 5 * time.Second
)

// incident is a deployment with one topic, to which one event happens.
type incident struct {
	*deployment
	iggy              *localServer
	topic             string
	controller, other int32
}

// events are the rows of the manual's table. Each returns when its last step has begun.
var events = []struct {
	name       string
	activeOnly bool
	cause      func(context.Context, *incident) error
}{
	{"kill -9 of the controller", false, func(_ context.Context, i *incident) error { return i.hit(syscall.SIGKILL, i.controller) }},
	{"kill -9 of a member", true, func(_ context.Context, i *incident) error { return i.hit(syscall.SIGKILL, i.other) }},
	{"SIGSTOP of the controller", false, func(_ context.Context, i *incident) error { return i.hit(syscall.SIGSTOP, i.controller) }},
	{"SIGSTOP of a member", true, func(_ context.Context, i *incident) error { return i.hit(syscall.SIGSTOP, i.other) }},
	{"kill -9 of a member, and of the controller 8 s later", true, func(ctx context.Context, i *incident) error {
		err := i.hit(syscall.SIGKILL, i.other)
		wait(ctx, 8*time.Second)
		return errors.Join(err, i.hit(syscall.SIGKILL, i.controller))
	}},
	{"kill -9 and restart of all", false, func(ctx context.Context, i *incident) error {
		ids := i.ids()
		err := i.hit(syscall.SIGKILL, ids...)
		i.lastID, i.detached = 0, true
		for range ids {
			err = errors.Join(err, i.add(ctx))
		}
		return err
	}},
	{"return of Iggy after SIGSTOP for 30 s", false, func(ctx context.Context, i *incident) error {
		err := i.iggy.cmd.Process.Signal(syscall.SIGSTOP)
		wait(ctx, 30*time.Second)
		return errors.Join(err, i.iggy.cmd.Process.Signal(syscall.SIGCONT))
	}},
}

// failover measures the time from each event until all partitions accept writes.
func (s *scaleOut) failover(ctx context.Context, binary string, put sink) error {
	iggy, err := startIggy(ctx, binary)
	if err != nil {
		return err
	}
	defer iggy.stop()
	for _, mode := range []string{"three active", "standby pair"} {
		for _, event := range events {
			d := s.newDeployment(iggy.addr)
			if d.standby = mode == "standby pair"; d.standby && event.activeOnly {
				continue
			}
			took, err := (&incident{deployment: d, iggy: iggy}).measure(ctx, event.cause)
			if err != nil {
				return fmt.Errorf("%s: %s: %w", mode, event.name, err)
			}
			put(mode+": "+event.name, "s", took.Seconds())
		}
	}
	return nil
}

func (i *incident) measure(ctx context.Context, cause func(context.Context, *incident) error) (time.Duration, error) {
	defer i.stop()
	if err := i.start(ctx); err != nil {
		return 0, err
	}
	// A partition's first two records need the controller.
	err := errors.Join(i.writeAll(ctx), i.writeAll(ctx))
	if err != nil || !wait(ctx, settleTime) {
		return 0, errors.Join(err, ctx.Err())
	}
	if err := cause(ctx, i); err != nil {
		return 0, err
	}
	began := time.Now()
	err = i.writeAll(ctx)
	return time.Since(began), err
}

// start starts the gateways, and creates the topic.
func (i *incident) start(ctx context.Context) error {
	if err := i.add(ctx); err != nil {
		return err
	}
	topic, err := freshTopic(ctx, i.bootstrap(), sharedPartitions)
	if err != nil {
		return err
	}
	topic.client.Close()
	i.topic, i.controller, i.other, i.detached = topic.name, 1, 2, i.standby
	if i.standby {
		return i.add(ctx)
	}
	_, err = i.grow(ctx, activeGateways)
	return err
}

func (i *incident) hit(with syscall.Signal, ids ...int32) (err error) {
	for _, id := range ids {
		err = errors.Join(err, i.signal(id, with))
	}
	return err
}

// writeAll returns when every partition has acknowledged a record. It offers records to all
// running gateways, so that no client's timeouts or metadata add to the time.
func (i *incident) writeAll(ctx context.Context) error {
	var attempts sync.WaitGroup
	defer attempts.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	acknowledged, missing := make(chan int32), map[int32]bool{}
	for p := range int32(sharedPartitions) {
		missing[p] = true
	}
	for next := time.After(0); len(missing) > 0; {
		select {
		case <-next:
			next = time.After(writeInterval)
			partitions := slices.Collect(maps.Keys(missing))
			for _, g := range i.running {
				attempts.Go(func() { offer(ctx, g.target, i.topic, partitions, acknowledged) })
			}
		case p := <-acknowledged:
			delete(missing, p)
		case <-ctx.Done():
			return fmt.Errorf("partitions %v accept no writes: %w", slices.Sorted(maps.Keys(missing)), ctx.Err())
		}
	}
	return nil
}

// offer sends a record for each partition to one gateway, and reports those that it acknowledges.
func offer(ctx context.Context, t *target, topic string, partitions []int32, acknowledged chan<- int32) {
	c, err := t.dial(ctx)
	if err != nil {
		return
	}
	defer c.Close()
	defer context.AfterFunc(ctx, func() { _ = c.Close() })()
	request, batch := kmsg.ProduceRequestTopic{Topic: topic}, recordtest.Values("probe").At(time.Now().UnixMilli()).Bytes()
	for _, p := range partitions {
		request.Partitions = append(request.Partitions, kmsg.ProduceRequestTopicPartition{Partition: p, Records: batch})
	}
	response, err := c.Conn.Call(&kmsg.ProduceRequest{Version: 9, Acks: -1, TimeoutMillis: 30_000, Topics: []kmsg.ProduceRequestTopic{request}})
	if err != nil {
		return
	}
	for _, p := range response.(*kmsg.ProduceResponse).Topics[0].Partitions {
		if p.ErrorCode == 0 {
			select {
			case acknowledged <- p.Partition:
			case <-ctx.Done():
			}
		}
	}
}
