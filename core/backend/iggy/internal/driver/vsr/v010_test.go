package vsr

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

var speaks010 = driver.Options{Protocol: driver.Protocol010}

func fakeCluster010(t *testing.T) (fixture, *iggytest.FakeNodes) {
	t.Parallel()
	c := iggytest.FakeClusterAt(t, iggytest.V010)
	d, err := start(t, clusterConfig(c.Address(), patience), speaks010)
	require.NoError(t, err)
	return fixture{T: t, Driver: d}.withTopic(), c
}

func TestEverySessionIsLoggedOut(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	require.NoError(t, f.CheckPassword(t.Context(), iggytest.Username, iggytest.Password))
	require.Equal(t, 3, server.Sessions())

	f.send("a")
	server.Inject(standintest.Fault{Code: wiretest.SendMessages, Kind: standintest.CutAfter})
	_, err := f.Send(t.Context(), topic, 0, messages("b"))
	require.NoError(t, driver.AsUnanswered(err).Settle(t.Context()))
	require.Equal(t, map[uint64]string{0: "a", 1: "b"}, f.read(0), "the driver does not repeat a send")

	f.restart() // the connections continue their sessions
	stop := f.watch(newEnds(2))
	require.Eventually(t, func() bool { return server.Waiting() == 1 }, patience, tick)
	stop()
	f.Close()
	require.Zero(t, server.Sessions())
	require.Empty(t, server.Violations())
}

func TestExpiredSessionsAreReplaced(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	f.send("a")
	server.ExpireSessions()
	f.retry(func() error { _, err := f.Send(t.Context(), topic, 1, messages("b")); return err })
	f.retry(func() error { return f.UpdateTopic(t.Context(), topic, driver.KeepAll) })
}

func TestIdleConnectionsNoticeExpiredSessions(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	server.ExpireSessions()
	require.Eventually(t, func() bool { return server.Sessions() == 3 && f.Up() && len(f.nodes.Nodes()[0].Locals()) == 3 }, patience, tick)
	f.send("a")
	require.Len(t, f.read(0), 1)
	require.NoError(t, f.UpdateTopic(t.Context(), topic, driver.KeepAll))
}

func TestLaterServerThatAcceptsOurProtocol(t *testing.T) {
	t.Parallel()
	f := newFixture(t, iggytest.StandIn(t, iggytest.At(iggytest.V010), iggytest.OldestProtocol(0, 12, 2), iggytest.Protocol(0, 12, 3)))
	require.Zero(t, f.send("a"))
}

func TestDeletionIsRepeatedOnItsConnection(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	lastConnection := f.LastConnection()
	slow := server.Inject(standintest.Fault{Code: wiretest.DeleteTopic, Kind: standintest.RefuseAfter, Status: 57, Times: 3})
	require.NoError(t, f.DeleteStream(t.Context(), topic.Stream))
	require.Equal(t, 3, slow.Hits())
	require.Equal(t, lastConnection, f.LastConnection())
	_, err := f.Stream(t.Context(), topic.Stream)
	require.True(t, driver.IsMissing(err))
	require.Empty(t, server.Violations())
}

// A new request would find no topic, and an error would deny a deletion that has happened.
func TestFailedRepetitionDoesNotHideADeletion(t *testing.T) {
	for _, fault := range []standintest.Fault{{Kind: standintest.CutBefore}, {Kind: standintest.Refuse, Status: 58}, {Kind: standintest.Refuse, Status: 41}} {
		t.Run(fmt.Sprint(fault.Status), func(t *testing.T) {
			f, server := fake(t, iggytest.V010)
			fault.Code, fault.Nth = wiretest.DeleteTopic, 2
			repetition := server.Inject(fault)
			require.NoError(t, f.DeleteTopic(t.Context(), topic))
			require.Equal(t, 1, repetition.Hits())
		})
	}
}

func TestDeletionIsNotSettledWhileItIsPending(t *testing.T) {
	_, server := fake(t, iggytest.V010)
	d, err := start(t, clusterConfig(server.Address(), 200*time.Millisecond), speaks010)
	require.NoError(t, err)
	f := fixture{T: t, Driver: d}
	pending := server.Inject(standintest.Fault{Code: wiretest.DeleteTopic, Kind: standintest.Refuse, Status: 57, Times: -1})
	require.Eventually(t, func() bool { // on a busy machine, a request can time out instead
		err = f.DeleteTopic(t.Context(), topic)
		return errors.Is(err, node.ErrPending)
	}, patience, tick)
	unanswered := driver.AsUnanswered(err)
	require.Error(t, unanswered.Settle(t.Context()))
	pending.Release()
	f.retry(func() error { return unanswered.Settle(t.Context()) })
	require.Eventually(t, func() bool { _, err := f.Topic(t.Context(), topic); return driver.IsMissing(err) }, patience, tick)
}

func TestDeletionOfSegmentsIsNeverRepeated(t *testing.T) {
	const deleteSegments = 503
	f, server := fake(t, iggytest.V010)
	fault := server.Inject(standintest.Fault{Code: deleteSegments, Kind: standintest.RefuseAfter, Status: 57, Times: -1})
	require.ErrorIs(t, f.Capabilities().Segments.DeleteSegments(t.Context(), topic, 0, 1), backend.ErrOutcomeUnknown)
	require.Equal(t, 1, fault.Hits())
}

func TestSilentShardAndEndedSessionAreRetriable(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	f.send("a")
	for _, status := range []uint32{11001, 30} {
		server.Inject(standintest.Fault{Code: wiretest.PollMessages, Kind: standintest.Refuse, Status: status})
		f.retry(func() error { _, err := f.Poll(t.Context(), topic, 0, atEnd, 1); return err })
		require.Eventually(t, f.Up, patience, tick)

		server.Inject(standintest.Fault{Code: wiretest.SendMessages, Kind: standintest.RefuseAfter, Status: status})
		_, err := f.Send(t.Context(), topic, 1, messages("b"))
		require.ErrorIs(t, err, backend.ErrOutcomeUnknown, status)
		require.Zero(t, driver.Code(err))
		require.NoError(t, driver.AsUnanswered(err).Settle(t.Context()))
	}
}

func TestPasswordChecksOpenFewSessions(t *testing.T) {
	f, _ := fake(t, iggytest.V010)
	require.EqualValues(t, 1, f.checks.limiter.Limit())
	f.checks.limiter = rate.NewLimiter(rate.Every(time.Hour), 2)
	for range 2 {
		require.ErrorIs(t, f.CheckPassword(t.Context(), iggytest.Username, "wrong"), driver.ErrWrongPassword, "that costs nothing")
		require.NoError(t, f.CheckPassword(t.Context(), iggytest.Username, iggytest.Password))
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Millisecond)
	defer cancel()
	err := f.CheckPassword(ctx, iggytest.Username, iggytest.Password)
	require.ErrorIs(t, err, backend.ErrUnavailable)
	require.ErrorContains(t, err, "too many password checks")
}

func TestLostMetadataWriteIsRepeatedAndExecutedOnce(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	for i, kind := range []standintest.Kind{standintest.CutBefore, standintest.CutAfter} {
		// The second fault hits the repetition.
		server.Inject(standintest.Fault{Code: wiretest.CreatePartitions, Kind: kind, Times: 2})
		require.NoError(t, f.change(t.Context(), pool.NameCreatePartitions, codec.CreatePartitions(topic.Stream, topic.Name, 1), 1))
		require.Eventually(t, f.Up, patience, tick)
		details, err := f.Topic(t.Context(), topic)
		require.NoError(t, err)
		require.Len(t, details.Partitions, 3+i)
	}
	server.Inject(standintest.Fault{Code: wiretest.CreateTopic, Kind: standintest.CutAfter})
	require.EqualValues(t, 2013, driver.Code(f.CreateTopic(t.Context(), topic, driver.TopicSettings{Partitions: 1})))
}

func TestSettledSendIsNotAdmittedLater(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	_, commit := server.DelaySend(topic.Name)
	_, err := f.Send(t.Context(), topic, 0, messages("late"))
	require.NoError(t, driver.AsUnanswered(err).Settle(t.Context()))
	commit()
	require.True(t, f.Capabilities().LateWrites, "callers fence it all the same")
	f.retry(func() error { return f.Sync(t.Context(), topic, 0) })
	require.EqualValues(t, len(f.read(0)), f.send("next"))
}

func TestRecreatedTopicIsNotMistakenForTheOldOne(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	details, err := f.Topic(t.Context(), topic)
	require.NoError(t, err)
	old := driver.Topic{Stream: topic.Stream, Name: topic.Name, Created: details.CreatedAt}
	_, err = f.Send(t.Context(), old, 0, messages("old"))
	require.NoError(t, err)

	native, err := start(t, config(server), speaks010)
	require.NoError(t, err)
	require.NoError(t, native.DeleteTopic(t.Context(), topic))
	require.NoError(t, native.CreateTopic(t.Context(), topic, driver.TopicSettings{Partitions: 2}))
	for range 2 {
		for id := range uint32(2) { // with a route, and without one
			_, err = f.Send(t.Context(), old, id, messages("stray"))
			require.True(t, driver.IsMissing(err), err)
			_, err = f.Poll(t.Context(), old, id, atEnd, 1)
			require.True(t, driver.IsMissing(err), err)
		}
	}
	require.True(t, driver.IsMissing(f.DeleteTopic(t.Context(), old)))
	require.Empty(t, f.read(0))
}

func TestAmbiguousResponsesProveNothing(t *testing.T) {
	t.Parallel()
	d, err := New(clusterConfig("127.0.0.1:1", patience), speaks010)
	require.NoError(t, err)
	respond := func(r codec.Request, name pool.Name, status uint32, committed, incarnation byte, body string) error {
		header := make([]byte, frame.HeaderSize)
		header[49], header[60], header[220], header[224] = 1, 8, committed, incarnation
		r.Command.Context.Incarnation = 7
		_, err := d.interpret(metadata, node.Request{Request: r, Name: name}, node.Response{Status: status, Header: header, Body: []byte(body)})
		return err
	}
	send, err := codec.Send(nil, "s", "t", 0, messages("a"))
	require.NoError(t, err)
	const ok, notFound = "\x00\x00\x00\x00", "\x01\x00\x00\x00\x00\x00\x00\x00\x14\x00\x00\x00"
	const unknown = "\x01\x00\x00\x00\x00\x00\x00\x00\x0f\x27\x00\x00"
	require.NoError(t, respond(send, pool.NameSend, 0, 1, 7, ok))
	require.EqualValues(t, 9999, driver.Code(respond(codec.DeleteTopic("s", "t"), pool.NameDeleteTopic, 0, 1, 0, unknown)), "it is proven")
	require.ErrorIs(t, respond(codec.DeleteSegments("s", "t", 0, 1), node.NameDeleteSegments, 3014, 0, 0, ""), backend.ErrUnavailable)
	for what, err := range map[string]error{
		"no proof":                   respond(send, pool.NameSend, 0, 0, 7, ok),
		"unknown proof":              respond(send, pool.NameSend, 0, 2, 7, ok),
		"other incarnation":          respond(send, pool.NameSend, 0, 1, 8, ok),
		"unknown code":               respond(send, pool.NameSend, 9999, 0, 7, ""),
		"history changed":            respond(send, pool.NameSend, 3014, 0, 7, ""),
		"unknown code of a change":   respond(codec.DeleteTopic("s", "t"), pool.NameDeleteTopic, 9999, 0, 0, ""),
		"unknown result of a change": respond(codec.DeleteTopic("s", "t"), pool.NameDeleteTopic, 0, 0, 0, unknown),
		"forgotten result":           respond(codec.DeleteTopic("s", "t"), pool.NameDeleteTopic, 85, 0, 0, ""),
		"change without proof":       respond(codec.DeleteTopic("s", "t"), pool.NameDeleteTopic, 0, 0, 0, ok),
		"barrier without proof":      respond(codec.DeleteToken("b"), node.NameBarrier, 0, 0, 0, notFound),
	} {
		require.ErrorIs(t, err, backend.ErrOutcomeUnknown, what)
	}
	err = respond(codec.Poll("s", "t", 0, atEnd, 1), pool.NamePoll, 0, 0, 7, string(make([]byte, 40)))
	require.ErrorIs(t, err, backend.ErrUnavailable, "the body names another incarnation")
}

func TestRequestsFollowThePrimaries(t *testing.T) {
	f, c := fakeCluster010(t)
	want := map[uint64]string{}
	for i := range 6 {
		payload := fmt.Sprint(i)
		want[f.send(payload)] = payload
		c.MovePrimaries()
		require.Equal(t, want, f.read(0))
		c.MovePrimaries()
	}
	require.Len(t, want, 6)
}

func TestTopicOnSomeNodes(t *testing.T) {
	f, c := fakeCluster010(t)
	for replicas, want := range map[int16]int16{0: 3, 1: 1, 2: 2} {
		at := driver.Topic{Stream: topic.Stream, Name: fmt.Sprint("on", replicas)}
		require.NoError(t, f.CreateTopic(t.Context(), at, driver.TopicSettings{Partitions: 3, Replicas: replicas}))
		details, err := f.Topic(t.Context(), at)
		require.NoError(t, err)
		require.Equal(t, want, details.Replicas)
		require.Equal(t, driver.DurabilitySynced, details.Durability)
		for id := range uint32(3) {
			require.NoError(t, f.Sync(t.Context(), at, id), "an empty partition has a barrier too")
			c.MovePrimaries()
			receipt, err := f.Send(t.Context(), at, id, messages("a"))
			require.NoError(t, err)
			require.Zero(t, receipt.BaseOffset)
		}
	}
}

// ends is a driver.Watcher that catches up at once.
type ends struct {
	mu    sync.Mutex
	known map[uint32]uint64
}

func newEnds(first uint64) *ends { return &ends{known: map[uint32]uint64{0: first}} }

func (e *ends) Ends() map[uint32]uint64 {
	e.mu.Lock()
	defer e.mu.Unlock()
	return map[uint32]uint64{0: e.known[0]}
}

func (*ends) Awaited(int) {}

func (e *ends) Arrived(partition uint32, end uint64) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.known[partition] = end
	return true
}

func (f fixture) watch(w driver.Watcher) (stop func()) {
	ctx, cancel := context.WithCancel(f.Context())
	var watching sync.WaitGroup
	watching.Go(func() { f.Capabilities().Arrivals.Watch(ctx, topic, w) })
	stop = func() {
		cancel()
		watching.Wait()
	}
	f.Cleanup(stop)
	return stop
}

func TestWatchFollowsThePrimary(t *testing.T) {
	f, c := fakeCluster010(t)
	d, err := start(t, clusterConfig(c.Address(), patience), speaks010)
	require.NoError(t, err)
	native, w := fixture{T: t, Driver: d}, newEnds(0)
	require.Empty(t, f.read(0))
	f.watch(w)
	for range 3 {
		end := native.send("a", "b") + 2
		require.Eventually(t, func() bool { return w.Ends()[0] == end }, patience, tick)
		c.MovePrimaries()
	}
}

func TestRecreatedPartitionStaysRefused(t *testing.T) {
	f, _ := fake(t, iggytest.V010)
	details, err := f.Topic(t.Context(), topic)
	require.NoError(t, err)
	at, incarnations := driver.Topic{Stream: topic.Stream, Name: topic.Name, Created: details.CreatedAt}, f.Capabilities().Incarnations
	incarnations.SetIncarnation(at, 0, 1<<40)
	var recreated *driver.Recreated
	for range 2 {
		_, err = f.Send(t.Context(), at, 0, messages("stray"))
		require.True(t, errors.As(err, &recreated), err)
	}
	require.ErrorAs(t, f.Capabilities().Segments.DeleteSegments(t.Context(), at, 0, 1), &recreated)
	incarnations.SetIncarnation(at, 0, recreated.Incarnation)
	receipt, err := f.Send(t.Context(), at, 0, messages("a"))
	require.NoError(t, err)
	require.Zero(t, receipt.BaseOffset)
}

func TestIncarnationsOutlastAFailedDeletion(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	f.send("a")
	incarnations := f.Capabilities().Incarnations
	pinned := incarnations.Incarnation(topic, 0)
	require.NotZero(t, pinned)
	for _, status := range []uint32{41, 9999} { // a refusal, and an unknown outcome
		server.Inject(standintest.Fault{Code: wiretest.DeleteTopic, Kind: standintest.Refuse, Status: status})
		require.Error(t, f.DeleteTopic(t.Context(), topic))
		require.Equal(t, pinned, incarnations.Incarnation(topic, 0))
	}
	require.NoError(t, f.DeleteTopic(t.Context(), topic))
	require.Zero(t, incarnations.Incarnation(topic, 0))
}

func TestSendIsNotRepeatedAfterAnErrorThatProvesNothing(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	for i, status := range []uint32{40, 3014} {
		server.Inject(standintest.Fault{Code: wiretest.SendMessages, Kind: standintest.RefuseAfter, Status: status})
		_, err := f.Send(t.Context(), topic, 0, messages("a"))
		require.ErrorIs(t, err, backend.ErrOutcomeUnknown, status)
		require.NoError(t, driver.AsUnanswered(err).Settle(t.Context()))
		require.Len(t, f.read(0), i+1)
	}
}

func TestStatisticsComeFromNodesThatStoreThePartition(t *testing.T) {
	f, c := fakeCluster010(t)
	d, err := start(t, clusterConfig(c.Address(), patience), speaks010)
	require.NoError(t, err)
	at := driver.Topic{Stream: topic.Stream, Name: "spread"}
	require.NoError(t, d.CreateTopic(t.Context(), at, driver.TopicSettings{Partitions: 3, Replicas: 1}))
	for id := range uint32(3) { // one on each node
		_, err := d.Send(t.Context(), at, id, messages("a", "b"))
		require.NoError(t, err)
	}
	details, err := f.Topic(t.Context(), at)
	require.NoError(t, err)
	require.EqualValues(t, 6, details.MessagesCount)

	c.Storage.Inject(standintest.Fault{Code: wiretest.PollMessages, Topic: at.Name, Kind: standintest.FailedRead, Times: -1})
	for id := range uint32(3) {
		_, err := f.Poll(t.Context(), at, id, iggcon.FirstPollingStrategy(), 1)
		require.ErrorIs(t, err, driver.ErrFailedRead, id)
	}
}

func TestBrokenWaitingPollIsLoggedAndKeepsItsSession(t *testing.T) {
	for _, reconnects := range []bool{false, true} {
		t.Run(fmt.Sprint("reconnects ", reconnects), func(t *testing.T) {
			const waitingPoll = 109
			f, server := fake(t, iggytest.V010)
			f.Close()
			core, logs := observer.New(zap.WarnLevel)
			var err error
			f.Driver, err = start(t, config(server), driver.Options{Protocol: driver.Protocol010, Log: zap.New(core)})
			require.NoError(t, err)
			require.Empty(t, f.read(0))
			server.Inject(standintest.Fault{Code: waitingPoll, Kind: standintest.CutBefore})
			stop := f.watch(newEnds(0))
			require.Eventually(t, func() bool { return logs.FilterMessageSnippet("a waiting poll has failed").Len() == 1 }, patience, tick)
			if reconnects {
				require.Eventually(t, func() bool { return server.Waiting() == 1 }, patience, tick)
				require.Equal(t, 4, server.Sessions())
			}
			stop()
			f.Close()
			require.Zero(t, server.Sessions())
			require.Empty(t, server.Violations())
		})
	}
}

// The server refuses the waiting poll of a topic that is being deleted, so a single refusal is normal.
func TestRefusedWaitingPollIsLoggedIfItRepeats(t *testing.T) {
	for refusals, warnings := range map[int]int{1: 0, 2: 1} {
		t.Run(fmt.Sprint("refusals ", refusals), func(t *testing.T) {
			const waitingPoll = 109
			f, server := fake(t, iggytest.V010)
			f.Close()
			core, logs := observer.New(zap.WarnLevel)
			var err error
			f.Driver, err = start(t, config(server), driver.Options{Protocol: driver.Protocol010, Log: zap.New(core)})
			require.NoError(t, err)
			require.Empty(t, f.read(0))
			server.Inject(standintest.Fault{Code: waitingPoll, Kind: standintest.Refuse, Status: uint32(ierror.TransientNotAcceptedCode), Times: refusals})
			defer f.watch(newEnds(0))()
			require.Eventually(t, func() bool { return server.Waiting() == 1 }, patience, tick)
			require.Equal(t, warnings, logs.FilterMessageSnippet("a waiting poll has failed").Len())
		})
	}
}
