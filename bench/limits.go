package main

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"github.com/apache/iggy/foreign/go/client/tcp"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
)

// committers is the number of connections that commit offsets at once.
const committers = 64

// largeDeployment measures what the controller and the journal cost with many gateways and partitions.
type largeDeployment struct {
	*deployment
	duration time.Duration
	journal  journalMeter
	topic    *topic
	layout   layout
	put      sink
}

// limits runs on the fake Iggy server, which needs no files for its partitions.
func (s *scaleOut) limits(ctx context.Context, _ string, put sink) error {
	fake, err := standintest.New(standintest.Options{Username: "iggy", Password: "iggy"})
	if err != nil {
		return err
	}
	defer fake.Close()
	if err := fake.Start(); err != nil {
		return err
	}
	sdk, err := (&iggyServer{addr: fake.Address(), user: "iggy", password: "iggy"}).dial()
	if err != nil {
		return err
	}
	defer sdk.Close()
	l := largeDeployment{deployment: s.newDeployment(fake.Address()), duration: s.duration, put: put}
	defer l.stop()
	l.journal = journalMeter{iggy: sdk, stream: internalStream(l.stream), records: map[string]uint64{}}
	if _, err := l.grow(ctx, s.gateways); err != nil {
		return err
	}
	begin := l.now()
	if l.topic, err = createTopic(ctx, l.bootstrap(), s.partitions, (*topic).resize); err != nil {
		return err
	}
	l.topic.client.Close()
	if err := l.settle(ctx, "create the topic", begin); err != nil {
		return err
	}
	for _, step := range []func(context.Context) error{l.idle, l.busy, l.commitRate, l.join} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	for _, how := range []departure{memberLeaves, controllerLeaves, controllerDies} {
		if err := l.lose(ctx, how); err != nil {
			return fmt.Errorf("%s: %w", how.name, err)
		}
	}
	return nil
}

// moment is the start of an event.
type moment struct {
	at  time.Time
	cpu cpuTimes
}

func (l *largeDeployment) now() moment { return moment{time.Now(), l.cpu()} }

// settle reports the time from begin until the partitions are balanced, and until they are writable.
func (l *largeDeployment) settle(ctx context.Context, event string, begin moment) error {
	now, err := l.awaitBalance(ctx)
	for err == nil && len(now.leaders) < l.topic.partitions { // the gateway has not heard of them yet
		now, err = l.awaitBalance(ctx)
	}
	if err != nil {
		return err
	}
	l.put(event+", until balanced", "s", time.Since(begin.at).Seconds())
	if err := writeToAll(ctx, l.bootstrap(), l.topic); err != nil {
		return fmt.Errorf("%s: write to every partition: %w", event, err)
	}
	l.put(event+", until writable", "s", time.Since(begin.at).Seconds())
	l.put(event+", CPU of the running gateways", "s", l.cpu().since(begin.cpu).total().Seconds())
	if l.layout.leaders != nil {
		l.put(event+", moved", "partitions", float64(now.movedSince(l.layout)))
	}
	l.layout = now
	return nil
}

func (l *largeDeployment) idle(ctx context.Context) error {
	wait(ctx, l.duration) // for the checkpoints of the first writes
	err := l.steady(ctx, "idle", func() error { wait(ctx, l.duration); return nil })
	l.put("idle, controller RSS", "MB", float64(l.running[l.layout.controller].resident())/1e6)
	l.put("idle, member RSS", "MB", float64(l.running[memberLeaves.target(l.layout)].resident())/1e6)
	l.put("idle, journal size", "MB", float64(l.journal.bytes)/1e6)
	return err
}

// busy makes the leaders send checkpoints for all partitions.
func (l *largeDeployment) busy(ctx context.Context) error {
	cl, err := eagerProducer(l.bootstrap(), l.topic)
	if err != nil {
		return err
	}
	defer cl.Close()
	return l.steady(ctx, "up to 1 record/s per partition", func() error {
		next := time.Now().Add(time.Second)
		err := produceToAll(ctx, cl, l.topic)
		wait(ctx, time.Until(next))
		return err
	})
}

// steady repeats load for the duration, and reports the use of CPU and of the journal.
func (l *largeDeployment) steady(ctx context.Context, label string, load func() error) error {
	if _, err := l.journal.newRecords(); err != nil {
		return err
	}
	begin, before, records := time.Now(), l.cpu(), uint64(0)
	for time.Since(begin) < l.duration {
		if err := cmp.Or(load(), ctx.Err()); err != nil {
			return fmt.Errorf("%s: %w", label, err)
		}
		n, err := l.journal.newRecords()
		if err != nil {
			return err
		}
		records += n
	}
	used, seconds := l.cpu().since(before), time.Since(begin).Seconds()
	controller := used[l.layout.controller]
	l.put(label+", controller CPU", "% of a core", 100*controller.Seconds()/seconds)
	l.put(label+", mean member CPU", "% of a core", 100*(used.total()-controller).Seconds()/seconds/float64(len(used)-1))
	l.put(label+", journal writes", "1/s", float64(records)/seconds)
	return nil
}

// commitRate measures how many offset commits the controller stores.
func (l *largeDeployment) commitRate(ctx context.Context) error {
	var commits atomic.Int64
	group, ctx := errgroup.WithContext(ctx)
	begin := time.Now()
	for i := range committers {
		group.Go(func() error {
			m, err := l.committer(ctx, fmt.Sprint("bench-", i))
			if err != nil {
				return err
			}
			defer m.Close()
			for time.Since(begin) < l.duration {
				if err := m.commit(l.topic.name, commits.Add(1)); err != nil {
					return fmt.Errorf("commit an offset: %w", err)
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return err
	}
	l.put("offset commits", "1/s", float64(commits.Load())/time.Since(begin).Seconds())
	return nil
}

// committer connects to the controller, to commit offsets without joining the group.
func (l *largeDeployment) committer(ctx context.Context, group string) (*member, error) {
	c, err := l.running[l.layout.controller].dial(ctx)
	return &member{conn: c, group: group, generation: -1}, err
}

func (l *largeDeployment) join(ctx context.Context) error {
	begin := l.now()
	if err := l.add(ctx); err != nil {
		return err
	}
	return l.settle(ctx, "start of a member", begin)
}

func (l *largeDeployment) lose(ctx context.Context, how departure) error {
	begin := l.now()
	if _, err := l.signal(how.target(l.layout), how.signal); err != nil {
		return err
	}
	if how.controller {
		if err := l.awaitController(ctx); err != nil {
			return err
		}
		l.put(how.name+", until failed over", "s", time.Since(begin.at).Seconds())
	}
	return l.settle(ctx, how.name, begin)
}

// awaitController waits until a running gateway is the controller and has stored an offset.
func (l *largeDeployment) awaitController(ctx context.Context) error {
	c, err := l.bootstrap().dial(ctx)
	if err != nil {
		return err
	}
	defer c.Close()
	for l.running[l.layout.controller] == nil {
		if !wait(ctx, 20*time.Millisecond) {
			return fmt.Errorf("wait for a new controller: %w", ctx.Err())
		}
		if l.layout.controller, err = findController(c); err != nil {
			return err
		}
	}
	m, err := l.committer(ctx, "bench")
	if err != nil {
		return err
	}
	defer m.Close()
	return m.commit(l.topic.name, 0)
}

// journalMeter reads the size of a journal's topics from Iggy.
type journalMeter struct {
	iggy    *tcp.IggyTcpClient
	stream  string
	records map[string]uint64 // by topic, at the last reading
	bytes   uint64
}

// newRecords returns the number of records since the last call. It misses the last ones of a
// topic that the journal's compaction has deleted meanwhile.
func (m *journalMeter) newRecords() (n uint64, err error) {
	topics, err := m.iggy.GetTopics(iggyName(m.stream))
	if err != nil {
		return 0, fmt.Errorf("read the journal's size: %w", err)
	}
	m.bytes = 0
	for _, t := range topics {
		if !strings.HasPrefix(t.Name, "state-") { // the stream has other topics too
			continue
		}
		n, m.bytes = n+t.MessagesCount-m.records[t.Name], m.bytes+t.Size
		m.records[t.Name] = t.MessagesCount
	}
	return n, nil
}
