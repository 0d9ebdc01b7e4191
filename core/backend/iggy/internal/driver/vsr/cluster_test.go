package vsr

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

func clusterConfig(address string, timeout time.Duration) driver.Config {
	cfg := driver.DefaultConfig()
	cfg.Address, cfg.Username, cfg.Password = address, iggytest.Username, iggytest.Password
	cfg.Connections = driver.Connections{Send: 1, Poll: 1, Admin: 1}
	cfg.RequestTimeout, cfg.MaxBackoff = timeout, 50*time.Millisecond
	return cfg
}

// join starts a driver for a cluster.
func join(t *testing.T, address string, timeout time.Duration) fixture {
	t.Helper()
	d, err := start(t, clusterConfig(address, timeout), driver.Options{})
	require.NoError(t, err)
	return fixture{T: t, Driver: d}
}

// withTopic creates the topic, with two partitions.
func (f fixture) withTopic() fixture {
	f.Helper()
	f.retry(func() error { _, err := f.EnsureStream(f.Context(), topic.Stream); return err })
	f.retry(func() error {
		return f.CreateTopic(f.Context(), topic, driver.TopicSettings{Partitions: 2, Retention: driver.KeepAll, SegmentSize: 1})
	})
	return f
}

func fakeCluster(t *testing.T) (fixture, *iggytest.FakeNodes) {
	t.Parallel()
	c := iggytest.FakeClusterAt(t, iggytest.V09)
	return join(t, c.Address(), patience).withTopic(), c
}

// retry repeats a step while it fails in a way that callers retry.
func (f fixture) retry(step func() error) {
	f.Helper()
	for end := time.Now().Add(patience); ; time.Sleep(tick) {
		err := step()
		if !errors.Is(err, backend.ErrUnavailable) && !errors.Is(err, backend.ErrOutcomeUnknown) || time.Now().After(end) {
			require.NoError(f, err)
			return
		}
	}
}

func (f fixture) awaitLeader(index int) {
	f.Helper()
	require.Eventually(f, func() bool { return f.nodes.Status()[index].Leader }, patience, tick)
}

// A real cluster of 0.9.0 is left out: its primary can exit after a pause, so that the next fault takes the quorum.
func TestClusterKeepsAcknowledgedSendsThroughFaults(t *testing.T) {
	t.Parallel()
	iggytest.EachClusterAt(t, iggytest.V010, func(t *testing.T, c iggytest.Cluster) { sufferFaults(t, c, speaks010) })
	t.Run("fake of 0.9", func(t *testing.T) { sufferFaults(t, iggytest.FakeClusterAt(t, iggytest.V09), driver.Options{}) })
}

// sufferFaults lets the leader of one cluster suffer all faults in turn.
func sufferFaults(t *testing.T, c iggytest.Cluster, opts driver.Options) {
	timeout := 3 * time.Second
	_, fake := c.(*iggytest.FakeNodes)
	if fake {
		timeout = 300 * time.Millisecond
	}
	d, err := start(t, clusterConfig(c.Nodes()[1].Address(), timeout), opts)
	require.NoError(t, err)
	s := newSender(fixture{T: t, Driver: d}.withTopic())
	for i, fault := range []struct {
		name        string
		begin, undo func(iggytest.Node)
	}{
		{"drop clients", iggytest.Node.DropClients, func(iggytest.Node) {}},
		{"pause", iggytest.Node.Pause, iggytest.Node.Resume},
		{"kill", iggytest.Node.Kill, iggytest.Node.Start},
		{"cut off", iggytest.Node.CutOff, iggytest.Node.Rejoin},
	} {
		if i > 0 && !fake {
			time.Sleep(iggytest.CatchUpTime)
		}
		leader := c.Nodes()[c.Leader()]
		fault.begin(leader)
		s.sendAndRead("during " + fault.name)
		fault.undo(leader)
		c.AwaitHealthy()
		s.sendAndRead("after " + fault.name)
	}
}

// sender remembers what a cluster has acknowledged.
type sender struct {
	fixture
	created      driver.TopicDetails
	acknowledged map[uint64]string
}

func newSender(f fixture) *sender {
	created, err := f.Topic(f.Context(), topic)
	require.NoError(f, err)
	s := &sender{f, created, map[uint64]string{}}
	s.sendAndRead("healthy")
	f.retry(func() error { return f.Sync(f.Context(), topic, 1) })
	return s
}

func (s *sender) sendAndRead(payload string) {
	ctx, began := s.Context(), time.Now()
	s.retry(func() error {
		receipt, err := s.Send(ctx, topic, 0, messages(payload))
		if err == nil {
			require.NotContains(s, s.acknowledged, receipt.BaseOffset)
			s.acknowledged[receipt.BaseOffset] = payload
		}
		return err
	})
	s.Logf("%s: a send took %v", payload, time.Since(began).Round(time.Millisecond))
	s.retry(func() error {
		polled, err := s.Poll(ctx, topic, 0, iggcon.FirstPollingStrategy(), 100)
		read := map[uint64]string{}
		for _, m := range polled.Messages {
			read[m.Header.Offset] = string(m.Payload)
		}
		if err == nil {
			require.Subset(s, read, s.acknowledged)
		}
		return err
	})
	s.retry(func() error { return s.Sync(ctx, topic, 0) })
	s.retry(func() error { return s.CheckPassword(ctx, iggytest.Username, iggytest.Password) })
	s.retry(func() error {
		topics, err := s.Topics(ctx, topic.Stream)
		if err == nil {
			require.Equal(s, s.created.CreatedAt, topics[0].CreatedAt, "topic ids depend on it")
		}
		return err
	})
}

func TestClusterStartsWhileASeedIsDown(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]func(iggytest.Node){"killed": iggytest.Node.Kill, "paused": iggytest.Node.Pause} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := iggytest.FakeClusterAt(t, iggytest.V09)
			fault(c.Nodes()[0])
			cfg := clusterConfig(c.Address(), patience)
			cfg.ConnectTimeout = time.Second
			d, err := start(t, cfg, driver.Options{})
			require.NoError(t, err)
			f := fixture{T: t, Driver: d}.withTopic()
			f.awaitLeader(1)
			status := f.Capabilities().Cluster.Status()
			require.Equal(t, backend.StorageNode{Name: "n0", Address: c.Nodes()[0].Address()}, status[0])
			require.True(t, status.HasQuorum())
			require.ErrorIs(t, f.CheckPassword(t.Context(), iggytest.Username, "wrong"), driver.ErrWrongPassword)
			require.NoError(t, f.Sync(t.Context(), topic, 0), "the missing node never had this topic")
		})
	}
}

func TestSeveralSeedsNeedACluster(t *testing.T) {
	t.Parallel()
	a, b := iggytest.StandIn(t, iggytest.At(iggytest.V09)), iggytest.StandIn(t, iggytest.At(iggytest.V09))
	_, err := start(t, clusterConfig(a.Address()+", "+b.Address(), patience), driver.Options{})
	require.EqualError(t, err, "iggy.address: a server is not part of a cluster, so give only one address")
}

func TestSeedsNeedNotBeAdvertisedAddresses(t *testing.T) {
	t.Parallel()
	c := iggytest.FakeClusterAt(t, iggytest.V09)
	f := join(t, strings.Replace(c.Nodes()[2].Address(), "127.0.0.1", "localhost", 1), patience).withTopic()
	require.Equal(t, c.Nodes()[2].Address(), f.nodes.Status()[2].Address)
	require.Zero(t, f.send("a"))
}

func TestPrimaryNeedNotBeTheLeader(t *testing.T) {
	f, c := fakeCluster(t)
	c.ElectSeparately(0, 2)
	c.Lag(0)
	require.Zero(t, f.send("a"))
	require.Equal(t, map[uint64]string{0: "a"}, f.read(0))
}

func TestPollsNeverGoBack(t *testing.T) {
	for sent := 1; sent <= 3; sent++ {
		t.Run(fmt.Sprint(sent), func(t *testing.T) {
			f, c := fakeCluster(t)
			for range sent - 1 {
				f.send("old")
			}
			catchUp := c.Lag(1)
			f.send("latest")
			c.ElectSeparately(1, 0) // polls now start at a node without the latest message
			f.awaitLeader(1)
			require.Len(t, f.read(0), sent)
			catchUp()
		})
	}
}

func TestLaggingNodeIsNoFailedRead(t *testing.T) {
	reader, c := fakeCluster(t)
	c.ElectSeparately(0, 2)
	reader.send("a") // its polls now go to node 2, and its requests for statistics to node 0
	c.Lag(2)
	c.Elect(0)
	join(t, c.Address(), patience).send("b")

	polled, err := reader.Poll(t.Context(), topic, 0, iggcon.OffsetPollingStrategy(1), 1)
	require.NoError(t, err)
	require.Len(t, polled.Messages, 1)
}

// An empty response would look like a failed read.
func TestLaggingNodeServesItsOwnLastMessage(t *testing.T) {
	t.Parallel()
	iggytest.EachClusterAt(t, iggytest.V09, func(t *testing.T, c iggytest.Cluster) {
		f := join(t, c.Address(), patience).withTopic()
		require.Eventually(t, func() bool { return hasTopicEverywhere(f) }, patience, tick)
		p, follower := partition{topic, 0}, (c.Leader()+1)%len(c.Nodes())
		f.send("first")
		f.send("applied")
		require.Eventually(t, func() bool {
			size, err := f.sizeAt(t.Context(), f.nodes.Nodes()[follower], p)
			return err == nil && size.messages == 2
		}, patience, tick)
		c.Nodes()[follower].CutOff()
		f.send("missed")

		polled, err := f.pollAt(t.Context(), f.nodes.Nodes()[follower], p, frame.Context{}, iggcon.LastPollingStrategy(), 1)
		require.NoError(t, err)
		require.Len(t, polled.Messages, 1)
		require.Equal(t, "applied", string(polled.Messages[0].Payload))
	})
}

func TestSyncShowsAnotherClientsSends(t *testing.T) {
	writer, c := fakeCluster(t)
	writer.send("a")
	require.Eventually(t, func() bool { // until the followers have applied it
		size, err := writer.sizeAt(t.Context(), writer.nodes.Nodes()[1], partition{topic, 0})
		return err == nil && size.messages == 1
	}, patience, tick)
	c.Lag(1)
	writer.send("b")
	c.Nodes()[0].Kill()
	require.Equal(t, 1, c.Leader())

	reader := join(t, c.Address(), patience)
	require.Len(t, reader.read(0), 1, "the new leader is behind")
	require.NoError(t, reader.Sync(t.Context(), topic, 0))
	require.Len(t, reader.read(0), 2)
}

func TestSyncDoubtsAnEmptyLogWhileANodeIsDown(t *testing.T) {
	writer, c := fakeCluster(t)
	catchUp := c.Lag(1)
	c.Lag(2)
	writer.send("a")
	c.Nodes()[0].Kill()

	reader := join(t, c.Address(), patience)
	require.ErrorIs(t, reader.Sync(t.Context(), topic, 0), errMaybeEmpty)
	catchUp()
	reader.retry(func() error { return reader.Sync(t.Context(), topic, 0) })
	require.Len(t, reader.read(0), 1)

	impatient := join(t, c.Address(), 100*time.Millisecond)
	impatient.retry(func() error { return impatient.Sync(t.Context(), topic, 1) })
}

func TestLaggingNodeDoesNotHideTopics(t *testing.T) {
	f, c := fakeCluster(t)
	_, err := f.Topics(t.Context(), topic.Stream)
	require.NoError(t, err)
	for i, read := range []func(driver.Topic) error{
		func(t driver.Topic) error { _, err := f.Topic(f.Context(), t); return err },
		func(t driver.Topic) error { _, err := f.Poll(f.Context(), t, 0, atEnd, 1); return err },
		func(t driver.Topic) error {
			topics, err := f.Topics(f.Context(), t.Stream)
			require.Len(f, topics, 4)
			return err
		},
	} {
		next := (i + 1) % 3
		c.Lag(next)
		added := driver.Topic{Stream: topic.Stream, Name: fmt.Sprint("added", i)}
		require.NoError(t, f.CreateTopic(t.Context(), added, driver.TopicSettings{Partitions: 1, Retention: driver.KeepAll}))
		c.Elect(next)
		f.awaitLeader(next)
		require.NoError(t, read(added))
	}
	_, err = f.Poll(t.Context(), driver.Topic{Stream: topic.Stream, Name: "none"}, 0, atEnd, 1)
	require.True(t, driver.IsMissing(err))
}

func TestConfirmedLossIsShown(t *testing.T) {
	f, c := fakeCluster(t)
	f.send("a", "b", "c")
	require.NoError(t, c.Storage.Lose(topic.Stream, topic.Name, 0, 1))
	require.Len(t, f.read(0), 2)
}

func TestLateConfirmationReachesNoOtherSend(t *testing.T) {
	f, c := fakeCluster(t)
	_, commit := c.DelaySend(topic.Name)
	_, err := f.Send(t.Context(), topic, 0, messages("late"))
	require.NoError(t, driver.Settled(t.Context(), err))
	require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
	require.Eventually(t, f.nodes.Nodes()[0].Up, patience, tick)
	commit()
	require.EqualValues(t, 1, f.send("next"))
}

func TestWritesFailAtOnceWithoutAQuorum(t *testing.T) {
	f, c := fakeCluster(t)
	c.Nodes()[1].Kill()
	c.Nodes()[2].Kill()
	require.Eventually(t, func() bool { return !f.Up() }, patience, tick)
	_, err := f.Send(t.Context(), topic, 0, messages("a"))
	require.ErrorIs(t, err, errNoQuorum)
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.False(t, f.nodes.Status().HasQuorum())

	d, err := New(clusterConfig(c.Address(), patience), driver.Options{})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(t.Context(), 100*time.Millisecond)
	defer cancel()
	require.ErrorContains(t, d.Start(ctx), "only while a quorum of its nodes runs")

	c.Nodes()[2].Start()
	f.retry(func() error { _, err := f.Send(t.Context(), topic, 0, messages("a")); return err })
}

func hasTopicEverywhere(f fixture) bool {
	for _, n := range f.nodes.Nodes() {
		described, err := f.describeAt(f.Context(), n, topic, 0)
		if err != nil || len(described.Partitions) == 0 || !n.Up() {
			return false
		}
	}
	return true
}
