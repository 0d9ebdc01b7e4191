package watchdog

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/cause"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// exchange is a request with its result, and with what happens while it is handled.
type exchange struct {
	problem.Exchange
	during func(context.Context, scene)
	left   bool // the client has disconnected
}

func (s scene) serve(e exchange) {
	ctx, leave := context.WithCancel(cause.WithNotes(s.t.Context()))
	defer leave()
	e.Began = time.Now()
	ticket := s.Begin(e.Request)
	time.Sleep(e.Took)
	if e.left {
		leave()
	}
	if e.during != nil {
		e.during(ctx, s)
	}
	s.End(ctx, ticket, e.Exchange)
}

func (s scene) serveFor(length time.Duration, all ...exchange) {
	repeat(length, func() {
		for _, e := range all {
			s.serve(e)
		}
	})
}

var noError = new(kerr.Error)

func answered(req kmsg.Request, resp kmsg.Response, code *kerr.Error) exchange {
	return exchange{Exchange: problem.Exchange{Request: req, Response: resp, Code: code.Code}}
}

func told(req kmsg.Request, code *kerr.Error) exchange {
	return answered(req, req.ResponseKind(), code)
}

func producedTo(topic string, index int32, code *kerr.Error, message string) exchange {
	return answered(
		&kmsg.ProduceRequest{Acks: -1, Topics: []kmsg.ProduceRequestTopic{{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: index}}}}},
		&kmsg.ProduceResponse{Topics: []kmsg.ProduceResponseTopic{{
			Topic: topic, Partitions: []kmsg.ProduceResponseTopicPartition{{Partition: index, ErrorCode: code.Code, ErrorMessage: &message}},
		}}}, code)
}

func produced(code *kerr.Error) exchange { return producedTo("orders", 1, code, "") }

func unacknowledged(err error) exchange {
	e := produced(noError).closed(err)
	e.Request.(*kmsg.ProduceRequest).Acks = 0
	e.left = true
	return e
}

func fetched(code *kerr.Error, maxWaitMillis int32) exchange {
	return answered(
		&kmsg.FetchRequest{MaxWaitMillis: maxWaitMillis, Topics: []kmsg.FetchRequestTopic{{TopicID: orders.ID, Partitions: make([]kmsg.FetchRequestTopicPartition, 1)}}},
		&kmsg.FetchResponse{Topics: []kmsg.FetchResponseTopic{{TopicID: orders.ID, Partitions: []kmsg.FetchResponseTopicPartition{{ErrorCode: code.Code}}}}}, code)
}

func shareFetched(code *kerr.Error) exchange {
	return answered(
		&kmsg.ShareFetchRequest{Topics: []kmsg.ShareFetchRequestTopic{{TopicID: orders.ID, Partitions: make([]kmsg.ShareFetchRequestTopicPartition, 1)}}},
		&kmsg.ShareFetchResponse{Topics: []kmsg.ShareFetchResponseTopic{{TopicID: orders.ID, Partitions: []kmsg.ShareFetchResponseTopicPartition{{ErrorCode: code.Code}}}}}, code)
}

func acknowledged(code *kerr.Error) exchange {
	return answered(new(kmsg.ShareAcknowledgeRequest), &kmsg.ShareAcknowledgeResponse{
		Topics: []kmsg.ShareAcknowledgeResponseTopic{{TopicID: orders.ID, Partitions: []kmsg.ShareAcknowledgeResponseTopicPartition{{ErrorCode: code.Code}}}},
	}, code)
}

func listed(code *kerr.Error) exchange {
	return answered(
		&kmsg.ListOffsetsRequest{Topics: []kmsg.ListOffsetsRequestTopic{{Topic: "orders", Partitions: make([]kmsg.ListOffsetsRequestTopicPartition, 1)}}},
		&kmsg.ListOffsetsResponse{Topics: []kmsg.ListOffsetsResponseTopic{{Topic: "orders", Partitions: []kmsg.ListOffsetsResponseTopicPartition{{ErrorCode: code.Code}}}}}, code)
}

func (e exchange) closed(err error) exchange {
	e.Response, e.Code = nil, 0
	e.Err = err
	return e
}

func (e exchange) refused() exchange {
	e.Refused = true
	return e
}

func (e exchange) noting(err error) exchange {
	e.during = func(ctx context.Context, _ scene) { cause.Note(ctx, err) }
	return e
}

// appending calls the backend, which returns an error for the client's batch alone.
func (e exchange) appending(err error) exchange {
	e.during = func(ctx context.Context, s scene) {
		s.inject(failing(err))
		s.Append(context.WithoutCancel(ctx), []backend.Append{{Partition: partition}})
		s.heal()
	}
	return e
}

// committing is like appending, for a commit.
func (e exchange) committing(err error) exchange {
	e.during = func(ctx context.Context, s scene) {
		s.inject(failing(err))
		_ = s.CommitOffsets(ctx, "billing", nil) // the exchange has the response
		s.heal()
	}
	return e
}

func (e exchange) leftAfter(took, waited time.Duration) exchange {
	e.Took, e.Waited = took, waited
	e.left = true
	return e
}

func (e exchange) withTimeout(timeoutMillis int32, took time.Duration) exchange {
	e.Request.(kmsg.SetTimeoutRequest).SetTimeout(timeoutMillis)
	e.Took = took
	return e
}

func (e exchange) from(clientID string) exchange {
	e.ClientID = clientID
	return e
}

const (
	writesFail       = "orders/1: its writes keep failing: "
	readsFail        = "orders/0: its reads keep failing: "
	groupsFail       = "gateway 7: its group requests keep failing: "
	transactionsFail = "gateway 7: its transaction requests keep failing: "
	othersFail       = "gateway 7: its metadata or admin requests keep failing: "
	late             = "the gateway does not respond in time"
)

func TestResponsesThatAreProblems(t *testing.T) {
	full, unavailable := new("Full."), kerr.CoordinatorNotAvailable
	for _, c := range []struct {
		exchange
		want string
	}{
		{produced(kerr.NotLeaderForPartition), writesFail + "NOT_LEADER_OR_FOLLOWER"},
		{producedTo("orders", 1, kerr.NotEnoughReplicas, "Later."), writesFail + "NOT_ENOUGH_REPLICAS: Later."},
		{producedTo("orders", 1, kerr.NotEnoughReplicas, "Later.").noting(errStrange), writesFail + "NOT_ENOUGH_REPLICAS: strange"},
		{produced(kerr.RequestTimedOut).withTimeout(5000, 5*time.Second), writesFail + "REQUEST_TIMED_OUT"},
		{produced(kerr.KafkaStorageError).withTimeout(1000, 0), writesFail + "KAFKA_STORAGE_ERROR"},
		{produced(noError).closed(errors.New(strings.Repeat("x", 999))), writesFail + strings.Repeat("x", maxErrorLength)},
		{produced(noError).leftAfter(6*time.Second, 0), writesFail + late},
		{unacknowledged(errors.New("refused")).refused().noting(errStrange), writesFail + "strange"},
		{fetched(kerr.CorruptMessage, 0), readsFail + "CORRUPT_MESSAGE"},
		{fetched(kerr.UnknownServerError, 0), readsFail + "UNKNOWN_SERVER_ERROR"},
		{fetched(noError, 0).closed(errStrange), readsFail + "strange"},
		{fetched(noError, 10_000).leftAfter(20*time.Second, 20*time.Second), readsFail + late},
		{fetched(kerr.KafkaStorageError, 100_000), readsFail + "KAFKA_STORAGE_ERROR"},
		{shareFetched(kerr.KafkaStorageError), readsFail + "KAFKA_STORAGE_ERROR"},
		{shareFetched(noError).closed(errStrange), readsFail + "strange"},
		{acknowledged(kerr.KafkaStorageError), readsFail + "KAFKA_STORAGE_ERROR"},
		{listed(kerr.KafkaStorageError), "orders/0: its lookups of offsets keep failing: KAFKA_STORAGE_ERROR"},
		{listed(noError).leftAfter(6*time.Second, 0), "orders/0: its lookups of offsets keep failing: " + late},
		{told(new(kmsg.InitProducerIDRequest), noError).leftAfter(6*time.Second, 0), "gateway 7: its writes keep failing: " + late},
		{told(new(kmsg.JoinGroupRequest), kerr.NotCoordinator), groupsFail + "NOT_COORDINATOR"},
		{told(new(kmsg.SyncGroupRequest), noError).closed(errStrange), groupsFail + "strange"},
		{answered(new(kmsg.ConsumerGroupHeartbeatRequest), &kmsg.ConsumerGroupHeartbeatResponse{ErrorCode: 15, ErrorMessage: full}, unavailable), groupsFail + "COORDINATOR_NOT_AVAILABLE: Full."},
		{answered(new(kmsg.ShareGroupHeartbeatRequest), &kmsg.ShareGroupHeartbeatResponse{ErrorCode: 15, ErrorMessage: full}, unavailable), groupsFail + "COORDINATOR_NOT_AVAILABLE: Full."},
		{answered(new(kmsg.StreamsGroupHeartbeatRequest), &kmsg.StreamsGroupHeartbeatResponse{ErrorCode: 15, ErrorMessage: full}, unavailable), groupsFail + "COORDINATOR_NOT_AVAILABLE: Full."},
		{told(new(kmsg.OffsetCommitRequest), kerr.InvalidCommitOffsetSize).committing(cause.BySharedLimit(backend.ErrTooLarge)), groupsFail + "INVALID_COMMIT_OFFSET_SIZE: too large"},
		{told(new(kmsg.EndTxnRequest), kerr.ConcurrentTransactions), transactionsFail + "CONCURRENT_TRANSACTIONS"},
		{told(&kmsg.CreateTopicsRequest{TimeoutMillis: 1000}, kerr.NotController), othersFail + "NOT_CONTROLLER"},
	} {
		run(t, fmt.Sprintf("%.80s", c.want), func(s scene) {
			s.serveFor(20*time.Second, c.exchange)
			s.expect()
			s.serveFor(30*time.Second, c.exchange)
			s.expect(c.want)
		})
	}
}

// This is franz-go on a gateway with a slow link to the controller. A fetch session names no partitions.
func TestFetchesThatOutlastTheirClient(t *testing.T) {
	run(t, "are listed within a minute", func(s scene) {
		for _, e := range []exchange{told(&kmsg.FetchRequest{MaxWaitMillis: 5000}, noError), fetched(noError, 5000), fetched(noError, 5000)} {
			s.expect()
			s.serve(e.leftAfter(15*time.Second, 0))
			time.Sleep(2 * time.Second)
		}
		s.expect(readsFail + late)
	})
	run(t, "stay listed for as long as the backend is slow", func(s scene) {
		s.inject(taking(3 * time.Second))
		s.serveFor(time.Minute, fetched(noError, 5000).leftAfter(15*time.Second, 0))
		repeat(2*time.Minute, func() { s.expect(readsFail + late) })
		s.heal()
		time.Sleep(30 * time.Second)
		s.expect()
	})
	run(t, "count for the partitions of their session", func(s scene) {
		s.serve(fetched(kerr.NotLeaderForPartition, 5000))
		s.serve(produced(kerr.NotLeaderForPartition))
		time.Sleep(16 * time.Second)
		s.serve(told(&kmsg.FetchRequest{MaxWaitMillis: 5000}, noError).leftAfter(14*time.Second, 0))
		s.expect(readsFail + late)
	})
	run(t, "but not for those of another client", func(s scene) {
		s.serve(fetched(kerr.NotLeaderForPartition, 5000).from("other"))
		time.Sleep(16 * time.Second)
		s.serve(told(&kmsg.FetchRequest{MaxWaitMillis: 5000}, noError).leftAfter(14*time.Second, 0))
		s.expect()
	})
	run(t, "stay listed when one call succeeds", func(s scene) {
		write := func() { s.Append(s.t.Context(), []backend.Append{{Partition: backend.Partition{Topic: orders.ID}}}) }
		s.inject(failing(errStrange))
		write()
		s.serveFor(time.Minute, fetched(noError, 5000).leftAfter(15*time.Second, 0))
		s.serve(fetched(kerr.NotLeaderForPartition, 5000))
		s.expect("orders/0: its writes keep failing: strange")
		s.heal()
		write()
		s.expect(readsFail + "NOT_LEADER_OR_FOLLOWER")
		time.Sleep(25 * time.Second)
		s.expect()
	})
	run(t, "unlike writes, which need only that call", func(s scene) {
		s.inject(failing(errStrange))
		s.write(time.Second)
		s.serveFor(time.Minute, produced(noError).leftAfter(15*time.Second, 0))
		s.expect(writesFail + "strange")
		s.heal()
		s.write(time.Second)
		s.expect()
	})
	run(t, "but a wait that the client wanted does not count", func(s scene) {
		s.serve(fetched(noError, 60_000).leftAfter(70*time.Second, 0))
		s.expect()
		s.serve(fetched(noError, 0))
		s.serveFor(29*time.Second, fetched(kerr.KafkaStorageError, 5000))
		s.expect()
	})
}

func TestResponsesThatAreNoProblem(t *testing.T) {
	frozen := produced(noError).leftAfter(0, -time.Hour) // an hour passes without a tick
	for name, e := range map[string]exchange{
		"an invalid record":          produced(kerr.InvalidRecord),
		"a corrupt batch":            produced(kerr.CorruptMessage),
		"middleware's refusal":       produced(kerr.UnknownServerError),
		"a decorator's refusal":      unacknowledged(errStrange).appending(errStrange),
		"a mirror":                   produced(kerr.NotEnoughReplicas).appending(backend.ErrMirror),
		"a commit that is too large": told(new(kmsg.OffsetCommitRequest), kerr.InvalidCommitOffsetSize).committing(backend.ErrTooLarge),
		"a skipped batch":            producedTo("orders", 1, kerr.NotEnoughReplicas, problem.AwaitsEarlierBatch),
		"an invented topic":          producedTo("invented", 0, kerr.NotEnoughReplicas, ""),
		"an invented partition":      producedTo("orders", 2, kerr.NotEnoughReplicas, ""),
		"a negative partition":       producedTo("orders", -1, kerr.NotEnoughReplicas, ""),
		"a frozen process":           frozen,
		"a tiny timeout":             produced(kerr.RequestTimedOut).withTimeout(1, time.Millisecond),
		"a slow success":             produced(noError).withTimeout(30_000, 25*time.Second),
		"a client's own limit":       produced(noError).closed(cause.ByClient(errStrange)),
		"waiting for that limit":     produced(noError).noting(cause.ByClient(errStrange)).leftAfter(9*time.Second, 0),
		"a refusal with acks=0":      unacknowledged(errStrange).refused(),
		"an impatient client":        produced(kerr.RequestTimedOut).leftAfter(5*time.Second, 0),
		"an unread earlier response": produced(kerr.RequestTimedOut).leftAfter(9*time.Second, 9*time.Second),
		"a long poll":                fetched(noError, 100_000).closed(context.Canceled).leftAfter(time.Minute, 0),
		"a negative wait":            fetched(noError, -100_000).closed(context.Canceled).leftAfter(time.Second, 0),
		"a long rebalance":           told(new(kmsg.JoinGroupRequest), kerr.NotCoordinator).leftAfter(time.Minute, 0),
		"a wrong generation":         told(new(kmsg.HeartbeatRequest), kerr.IllegalGeneration),
		"an admin that never waits":  told(new(kmsg.CreateTopicsRequest), kerr.RequestTimedOut),
		"an admin's wrong gateway":   told(new(kmsg.DescribeGroupsRequest), kerr.NotCoordinator),
		"an admin's refusal":         told(new(kmsg.DescribeGroupsRequest), kerr.UnknownServerError),
	} {
		runDecorated(t, name, func(s scene) {
			var client sync.WaitGroup
			defer client.Wait()
			client.Go(func() {
				repeat(time.Minute, func() {
					s.serve(e)
					assert.Empty(s.t, s.Problems(s.t.Context()))
				})
			})
			repeat(2*time.Minute, func() { s.expect() })
		})
	}
}

func TestEndOfFailingResponses(t *testing.T) {
	const want = writesFail + "NOT_ENOUGH_REPLICAS"
	for name, end := range map[string]func(scene){
		"the client succeeds":     func(s scene) { s.serve(produced(noError)) },
		"it succeeds with acks=0": func(s scene) { s.serve(unacknowledged(nil)) },
		"only others are left":    func(s scene) { s.serveFor(22*time.Second, produced(noError).from("other")) },
		"the latest client succeeds": func(s scene) {
			s.serveFor(time.Second, produced(kerr.NotEnoughReplicas).from("next"), produced(noError).from("next"))
		},
		"the topic is deleted": func(s scene) {
			s.inner.deleted.Store(true)
			s.expect(strings.Replace(want, "orders", orders.ID.String(), 1))
			time.Sleep(7 * time.Second)
		},
		"it expires": func(s scene) {
			s.serveFor(295*time.Second, produced(kerr.InvalidRecord), unacknowledged(errStrange).refused(), producedTo("orders", 0, noError, ""))
			s.expect(want)
			require.Contains(s.t, s.Problems(s.t.Context())[0].Remedy, "for 5 minutes")
			time.Sleep(10 * time.Second)
		},
	} {
		run(t, name, func(s scene) {
			s.serveFor(time.Minute, produced(noError).from("other"), produced(kerr.NotEnoughReplicas))
			s.expect(want)
			end(s)
			s.expect()
			require.False(s.t, s.tracker.tracks(opProduce))
		})
	}
	run(t, "not with a request for an invented partition", func(s scene) {
		s.serveFor(time.Minute, told(&kmsg.ProduceRequest{Acks: 1}, noError).closed(errStrange), producedTo("invented", 0, noError, "").closed(errOther))
		s.expect("gateway 7: its writes keep failing: strange")
	})
	run(t, "not with a request without partitions", func(s scene) {
		s.serveFor(time.Minute, produced(kerr.NotEnoughReplicas), told(new(kmsg.ProduceRequest), noError).closed(nil))
		s.expect(want)
	})
	run(t, "not with another group's or API's success", func(s scene) {
		s.serveFor(time.Minute, told(&kmsg.OffsetCommitRequest{Group: "a"}, kerr.CoordinatorNotAvailable),
			told(&kmsg.OffsetCommitRequest{Group: "a"}, kerr.IllegalGeneration),
			told(&kmsg.OffsetCommitRequest{Group: "b"}, noError), told(&kmsg.HeartbeatRequest{Group: "a"}, noError))
		s.expect(groupsFail + "COORDINATOR_NOT_AVAILABLE")
	})
}

func TestRequestsThatNeverEnd(t *testing.T) {
	for want, requests := range map[string][]kmsg.Request{
		groupsFail: {
			new(kmsg.HeartbeatRequest), new(kmsg.OffsetCommitRequest), new(kmsg.OffsetFetchRequest),
			new(kmsg.ConsumerGroupHeartbeatRequest), new(kmsg.ShareGroupHeartbeatRequest), new(kmsg.StreamsGroupHeartbeatRequest),
		},
		transactionsFail: {
			&kmsg.InitProducerIDRequest{TransactionalID: new("t")}, new(kmsg.AddPartitionsToTxnRequest),
			new(kmsg.AddOffsetsToTxnRequest), new(kmsg.TxnOffsetCommitRequest), new(kmsg.EndTxnRequest),
		},
		othersFail:                            {new(kmsg.MetadataRequest)},
		"gateway 7: its reads keep failing: ": {&kmsg.FetchRequest{MaxWaitMillis: 5000}},
	} {
		for _, req := range requests {
			run(t, kmsg.NameForKey(req.Key()), func(s scene) {
				ticket := s.Begin(req)
				s.serveFor(44*time.Second, told(req, noError))
				s.expect()
				time.Sleep(time.Second)
				s.expect(want + late)
				s.End(s.t.Context(), ticket, told(req, noError).Exchange)
				repeat(3*time.Second, func() { s.expect() })
			})
		}
	}
	run(t, "one is not listed for ever, and hides no later one", func(s scene) {
		for range 2 {
			s.Begin(new(kmsg.HeartbeatRequest))
			time.Sleep(10 * time.Minute)
			s.serve(told(new(kmsg.HeartbeatRequest), kerr.IllegalGeneration))
			s.expect(groupsFail + late)
			time.Sleep(time.Minute)
			s.expect()
		}
	})
}

type certificate struct{ expiry time.Time }

func (c *certificate) CheckValidity(now time.Time) error {
	return map[bool]error{true: errors.New("expired")}[now.After(c.expiry)]
}

func TestConnections(t *testing.T) {
	client := netip.MustParseAddr("192.0.2.1")
	run(t, "a limit turns clients away", func(s scene) {
		repeat(time.Minute, func() {
			s.TurnedAway("b", client, errStrange)
			s.TurnedAway("a", client, errStrange)
			s.TurnedAway("c", client, cause.ByClient(errStrange))
			s.Admitted("a", client.Next())
			s.Admitted("d", client)
		})
		s.expect("gateway 7: its connections to listener a and connections to listener b keep failing: strange")
		require.Equal(s.t, problem.RefusedConnections, s.Problems(s.t.Context())[0].Kind)
		s.Admitted("a", client)
		s.Admitted("b", client)
		s.expect()
	})
	run(t, "a certificate expires", func(s scene) {
		shared := &certificate{time.Now().Add(time.Minute)}
		s.WatchCertificates("a", shared)
		s.WatchCertificates("b", shared)
		s.expect()
		time.Sleep(2 * time.Minute)
		s.serveFor(time.Minute, told(new(kmsg.EndTxnRequest), kerr.NotCoordinator))
		s.expect("gateway 7: its TLS handshakes fail: expired", transactionsFail+"NOT_COORDINATOR")
		require.WithinDuration(s.t, shared.expiry, s.Problems(s.t.Context())[0].Since, sampleInterval)
	})
}

func TestSuccessNeitherAllocatesNorLocks(t *testing.T) {
	w := newWatchdog(new(store), false, 0, nil)
	all := []exchange{produced(noError), fetched(noError, 500), unacknowledged(nil), told(&kmsg.HeartbeatRequest{Group: "g"}, noError)}
	check := func() {
		w.tracker.mu.Lock()
		defer w.tracker.mu.Unlock()
		require.Zero(t, testing.AllocsPerRun(100, func() {
			for _, e := range all {
				w.End(t.Context(), w.Begin(e.Request), e.Exchange)
			}
		}))
	}
	check()
	require.Nil(t, w.Problems(t.Context()))
	require.Nil(t, w.topics.cached.Load(), "no partition was looked up")
	w.End(t.Context(), problem.Ticket{}, producedTo("orders", 0, kerr.NotEnoughReplicas, "").Exchange)
	check()
}
