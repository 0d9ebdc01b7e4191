package scaleout

import (
	"bytes"
	"context"
	"errors"
	"math"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/guard"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/wire"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
)

// testGateway serves DeleteTopics. Each topic is one partition change.
type testGateway struct {
	*rolestest.Gateway
	peers      *peer.Node
	dispatcher *dispatch.Dispatcher
	forwarder  *forwarder
	receiver   *receiver
	budget     *guard.Budget
	quota      changeQuota
	// before, if set, is called by the handler.
	before         func(context.Context, handler.Call) error
	handled, syncs atomic.Int32
}

func startGateway(t *testing.T, c *rolestest.Cluster, id int32) *testGateway {
	g := &testGateway{peers: peertest.Start(t), budget: guard.NewBudget(1<<20, 0, time.Hour)}
	g.Gateway = c.Join(id, g.peers.Address())
	shape := guard.Body(4, guard.Array[string](guard.String()), guard.Int32())
	table, err := dispatch.NewTable([]handler.Handler{handler.New(1, 5, shape, handler.CloseConnection, g.deleteTopics)}, nil)
	require.NoError(t, err)
	g.forwarder = newForwarder(g, g.peers)
	g.dispatcher, err = dispatch.New(table, dispatch.Limits{MaxFrame: 64 << 20, RequestMemory: 64 << 20}, nil,
		dispatch.WithForwarder(g.forwarder), dispatch.WithQuotas(&g.quota))
	require.NoError(t, err)
	g.receiver = newReceiver(g, g.peers, g.dispatcher, g.budget, zap.NewNop())
	return g
}

func startPair(t *testing.T) (c *rolestest.Cluster, controller, member *testGateway) {
	c = &rolestest.Cluster{}
	controller, member = startGateway(t, c, 1), startGateway(t, c, 2)
	require.NoError(t, controller.Promote(t.Context()))
	return c, controller, member
}

func (g *testGateway) Sync(context.Context) error {
	g.syncs.Add(1)
	return nil
}

func (g *testGateway) deleteTopics(ctx context.Context, call handler.Call, req *kmsg.DeleteTopicsRequest) (*kmsg.DeleteTopicsResponse, error) {
	g.handled.Add(1)
	if g.before != nil {
		if err := g.before(ctx, call); err != nil {
			return nil, err
		}
	}
	resp := kmsg.NewPtrDeleteTopicsResponse()
	for _, name := range req.TopicNames {
		topic := kmsg.DeleteTopicsResponseTopic{Topic: &name}
		if !call.Change(1, true) {
			topic.ErrorCode = kerr.ThrottlingQuotaExceeded.Code
		}
		resp.Topics = append(resp.Topics, topic)
	}
	return resp, nil
}

func client() *dispatch.Caller {
	return &dispatch.Caller{
		Host: "/10.0.0.7", Principal: security.User("alice"), Peer: &handler.Peer{Port: 40000, SoftwareName: "kgo"},
		Listener: handler.Listener{Name: "external", Protocol: "SASL_SSL", Host: "kafka-2", Port: 9094},
	}
}

// ask sends DeleteTopics, and returns the response and its error codes.
func (g *testGateway) ask(t *testing.T, topics ...string) (resp *kmsg.DeleteTopicsResponse, codes []int16, err error) {
	req := &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: topics}
	payload := kmsg.NewRequestFormatter(kmsg.FormatterClientID("admin")).AppendRequest(nil, req, 1)[wire.PrefixSize:]
	answer, err := g.dispatcher.Dispatch(t.Context(), client(), payload, new(guard.Lease), new(wire.Pool))
	if err != nil {
		return nil, nil, err
	}
	defer answer.Release()
	resp = &kmsg.DeleteTopicsResponse{Version: 5}
	require.NoError(t, resp.ReadFrom(bytes.Join(answer.Pieces(), nil)[wire.PrefixSize+5:]))
	for _, topic := range resp.Topics {
		codes = append(codes, topic.ErrorCode)
	}
	return resp, codes, nil
}

func (g *testGateway) requireCode(t *testing.T, want int16) {
	t.Helper()
	_, codes, err := g.ask(t, "orders")
	require.NoError(t, err)
	require.Equal(t, []int16{want}, codes)
}

// changeQuota allows limit partition changes; zero means any number.
type changeQuota struct {
	security.Quotas
	limit          int32
	used, requests atomic.Int32
}

func (q *changeQuota) Most(security.Requester, security.QuotaKind) float64 {
	if q.limit == 0 {
		return math.Inf(1)
	}
	return float64(q.limit)
}

func (q *changeQuota) Use(security.Requester, security.QuotaKind, float64) time.Duration {
	q.requests.Add(1)
	return 0
}

func (q *changeQuota) TryUse(security.Requester, security.QuotaKind, float64) time.Duration {
	if q.limit > 0 && q.used.Add(1) > q.limit {
		return time.Second
	}
	return 0
}

func TestControllerHandlesTheRequestOfTheClient(t *testing.T) {
	_, controller, member := startPair(t)
	calls := make(chan handler.Call, 2)
	controller.before = func(_ context.Context, call handler.Call) error {
		calls <- call
		return nil
	}
	member.requireCode(t, 0)
	call, from := <-calls, client()
	require.Equal(t, []any{"admin", from.Host, from.Principal, from.Listener, from.Peer},
		[]any{call.ClientID, call.Host, call.Principal, call.Listener, call.Peer})
	require.EqualValues(t, 1, member.syncs.Load())
	require.Zero(t, member.handled.Load())

	controller.requireCode(t, 0)
	require.EqualValues(t, 2, controller.handled.Load())
}

func TestQuotasApplyOnTheGatewayOfTheClient(t *testing.T) {
	_, controller, member := startPair(t)
	controller.quota.limit, member.quota.limit = 1, 2
	resp, codes, err := member.ask(t, "a", "b", "c")
	require.NoError(t, err)
	require.Equal(t, []int16{0, 0, kerr.ThrottlingQuotaExceeded.Code}, codes)
	require.EqualValues(t, 1000, resp.ThrottleMillis)
	require.EqualValues(t, 1, member.quota.requests.Load())
	require.Zero(t, controller.quota.used.Load()+controller.quota.requests.Load())
}

func TestWithoutAControllerNothingIsHandled(t *testing.T) {
	for name, remove := range map[string]func(*rolestest.Cluster, *testGateway){
		"none":        func(c *rolestest.Cluster, _ *testGateway) { c.RemoveController() },
		"unreachable": func(_ *rolestest.Cluster, g *testGateway) { g.peers.Close() },
		"stopping":    func(_ *rolestest.Cluster, g *testGateway) { g.receiver.stop(t.Context()) },
		"not yet":     func(_ *rolestest.Cluster, g *testGateway) { g.receiver.gateways = new(rolestest.Cluster).Join(1, "") },
	} {
		t.Run(name, func(t *testing.T) {
			c, controller, member := startPair(t)
			member.forwarder.wait = 0
			remove(c, controller)
			member.requireCode(t, kerr.NotController.Code)
			require.Zero(t, controller.handled.Load()+member.handled.Load())
		})
	}
}

func TestRequestWaitsForTheNextController(t *testing.T) {
	c, controller, member := startPair(t)
	member.forwarder.wait = time.Hour
	next := startGateway(t, c, 3)
	forward.Handle(controller.peers, func(ctx context.Context, e envelope) (result, error) {
		if err := next.Promote(ctx); err != nil {
			return result{}, err
		}
		return controller.receiver.serve(ctx, e)
	})
	member.requireCode(t, 0)
	require.EqualValues(t, 1, next.handled.Load())
}

func TestLostResponseIsATimeout(t *testing.T) {
	_, controller, member := startPair(t)
	forward.Handle(controller.peers, func(ctx context.Context, _ envelope) (result, error) {
		go controller.peers.Close() // it waits for this handler
		<-ctx.Done()
		return result{}, ctx.Err()
	})
	member.requireCode(t, kerr.RequestTimedOut.Code)
}

func TestFailuresOnTheControllerCloseTheConnection(t *testing.T) {
	for want, before := range map[string]func(context.Context, handler.Call) error{
		"broken":                  func(context.Context, handler.Call) error { return errors.New("broken") },
		"panic: bug":              func(context.Context, handler.Call) error { panic("bug") },
		"memory budget exhausted": func(ctx context.Context, call handler.Call) error { return call.Reserve(ctx, 2<<20) },
	} {
		_, controller, member := startPair(t)
		controller.before = before
		_, _, err := member.ask(t, "orders")
		require.ErrorContains(t, err, "on the controller: "+want)
		require.Zero(t, controller.budget.Stats().Used)
	}
}

func TestEveryFailureHasItsErrorAtEveryVersion(t *testing.T) {
	name := "name"
	requests := []kmsg.Request{
		&kmsg.CreateTopicsRequest{Topics: make([]kmsg.CreateTopicsRequestTopic, 1)},
		&kmsg.DeleteTopicsRequest{TopicNames: []string{name}, Topics: []kmsg.DeleteTopicsRequestTopic{{Topic: &name}}},
		&kmsg.CreatePartitionsRequest{Topics: make([]kmsg.CreatePartitionsRequestTopic, 1)},
		&kmsg.AlterConfigsRequest{Resources: make([]kmsg.AlterConfigsRequestResource, 1)},
		&kmsg.IncrementalAlterConfigsRequest{Resources: make([]kmsg.IncrementalAlterConfigsRequestResource, 1)},
		&kmsg.CreateACLsRequest{Creations: make([]kmsg.CreateACLsRequestCreation, 1)},
		&kmsg.DeleteACLsRequest{Filters: make([]kmsg.DeleteACLsRequestFilter, 1)},
		&kmsg.AlterClientQuotasRequest{Entries: make([]kmsg.AlterClientQuotasRequestEntry, 1)},
		&kmsg.AlterUserSCRAMCredentialsRequest{Deletions: make([]kmsg.AlterUserSCRAMCredentialsRequestDeletion, 2)},
		&kmsg.UpdateFeaturesRequest{},
	}
	require.Len(t, requests, len(failures))
	for _, full := range requests {
		for version := range full.MaxVersion() + 1 {
			req := kmsg.RequestForKey(full.Key())
			full.SetVersion(version)
			req.SetVersion(version)
			require.NoError(t, req.ReadFrom(full.AppendTo(nil)))
			resp, err := fail(t.Context(), handler.Call{}, req, &kerr.Error{Code: 0x7b7c}, "reason")
			require.NoError(t, err)
			require.Equal(t, 1, bytes.Count(resp.AppendTo(nil), []byte{0x7b, 0x7c}), "%T v%d", req, version)
		}
	}
}
