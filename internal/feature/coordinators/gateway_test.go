package coordinators_test

import (
	"context"
	"net/http"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/fx/fxtest"
	"go.uber.org/goleak"

	gateway "github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/internal/common/roles/rolestest"
	"github.com/iggykafka/gateway/internal/feature/coordinators"
	"github.com/iggykafka/gateway/internal/test/rawclient"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// start runs a gateway on a backend, and returns a function that sends it a request.
func start(t *testing.T, b backend.Backend, groups string, opts ...fx.Option) func(kmsg.Request) kmsg.Response {
	conn, err := rawclient.Dial(gatewaytest.Start(t, append(opts,
		gatewaytest.Plugins(gateway.Admin(), gateway.Core(), gateway.Handlers(), gateway.Coordinator(), fx.Provide(func() backend.Backend { return b })),
		gatewaytest.Config(func(c *app.Config) { c.Groups.Coordinator = groups }))...), "test")
	require.NoError(t, err)
	t.Cleanup(func() { _ = conn.Close() })
	return func(req kmsg.Request) kmsg.Response {
		resp, err := conn.Call(req)
		require.NoError(t, err, "%T v%d", req, req.GetVersion())
		return resp
	}
}

// fill gives every list of a request one element, and every string a value.
func fill(v reflect.Value) {
	switch v.Kind() {
	case reflect.Pointer:
		if v.Type().Elem().Kind() == reflect.String {
			v.Set(reflect.ValueOf(new("a")))
		}
	case reflect.String:
		v.SetString("a")
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		fill(v.Index(0))
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				fill(value)
			}
		}
	}
}

// codes returns the error codes in a response that are not 0.
func codes(v reflect.Value) (found []int16) {
	switch v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			found = append(found, codes(v.Index(i))...)
		}
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.Name == "ErrorCode" && !value.IsZero() {
				found = append(found, value.Interface().(int16))
			}
			found = append(found, codes(value)...)
		}
	}
	return found
}

func TestEveryVersionOfTheCoordinatorsAPIsIsRefused(t *testing.T) {
	var cluster rolestest.Cluster
	call := start(t, cluster.Join(1, "").Backend(embeddedtest.Open(t)), "memory")
	keys := []int16{8, 9, 11, 12, 13, 14, 15, 22, 24, 25, 26, 28, 42, 47, 65, 68, 69, 76, 77, 88, 89, 90, 91, 92}
	tested := 0
	for _, api := range call(kmsg.NewPtrApiVersionsRequest()).(*kmsg.ApiVersionsResponse).ApiKeys {
		if !slices.Contains(keys, api.ApiKey) {
			continue
		}
		tested++
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			req := kmsg.RequestForKey(api.ApiKey)
			fill(reflect.ValueOf(req).Elem())
			req.SetVersion(version)
			require.Equal(t, []int16{kerr.NotCoordinator.Code}, codes(reflect.ValueOf(call(req)).Elem()), "%T v%d", req, version)
		}
	}
	require.Len(t, keys, tested)
	require.Zero(t, call(kmsg.NewPtrInitProducerIDRequest()).(*kmsg.InitProducerIDResponse).ErrorCode, "an idempotent producer")
}

func TestGroupsFollowTheController(t *testing.T) {
	var cluster rolestest.Cluster
	store := embeddedtest.Open(t)
	_, err := store.CreateTopic(t.Context(), backend.NewTopic{Name: "a", Partitions: 1})
	require.NoError(t, err)
	first, second := cluster.Join(1, ""), cluster.Join(2, "")
	var admin string
	callFirst, callSecond := start(t, first.Backend(store), "durable"), start(t, second.Backend(store), "durable", gatewaytest.Admin(&admin))
	requireLists := func(call func(kmsg.Request) kmsg.Response, code int16, groups int) {
		t.Helper()
		list := call(kmsg.NewPtrListGroupsRequest()).(*kmsg.ListGroupsResponse)
		require.Equal(t, code, list.ErrorCode)
		require.Len(t, list.Groups, groups)
		require.Equal(t, code, call(kmsg.NewPtrListTransactionsRequest()).(*kmsg.ListTransactionsResponse).ErrorCode)
	}
	requireLists(callFirst, kerr.CoordinatorLoadInProgress.Code, 0)

	require.NoError(t, first.Promote(t.Context()))
	commit := &kmsg.OffsetCommitRequest{Version: 7, Group: "g", Generation: -1, Topics: []kmsg.OffsetCommitRequestTopic{
		{Topic: "a", Partitions: make([]kmsg.OffsetCommitRequestTopicPartition, 1)},
	}}
	require.Empty(t, codes(reflect.ValueOf(callFirst(commit)).Elem()))
	requireLists(callFirst, 0, 1)
	requireLists(callSecond, 0, 0)
	ready, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Get(admin + "/readyz")
	require.NoError(t, err)
	require.NoError(t, ready.Body.Close())
	require.Equal(t, http.StatusOK, ready.StatusCode, "a member is ready without groups")

	cluster.RemoveController()
	requireLists(callFirst, kerr.CoordinatorLoadInProgress.Code, 0)
	require.NoError(t, second.Promote(t.Context()))
	requireLists(callSecond, 0, 1)
}

func TestLedgerOpensAtPromotion(t *testing.T) {
	var cluster rolestest.Cluster
	g := cluster.Join(1, "")
	ledger := coordinators.Ledger(g.Backend(embeddedtest.Open(t)))
	use := func() []error {
		_, err := ledger.ExpireOffsets(t.Context(), "g", time.Now(), nil)
		return []error{err, ledger.SaveGroup(t.Context(), "g", nil), ledger.EachGroup(t.Context(), func(string, []byte) error { return nil })}
	}
	require.Equal(t, slices.Repeat([]error{backend.ErrNotController}, 3), use())
	require.NoError(t, g.Promote(t.Context()))
	require.Equal(t, make([]error, 3), use())
}

func TestStopInterruptsAPromotion(t *testing.T) {
	var cluster rolestest.Cluster
	g := cluster.Join(1, "")
	var events []string
	starting := make(chan struct{})
	graph := fxtest.New(t, fx.NopLogger, coordinators.Module, fx.Provide(func() backend.Backend { return g.Backend(nil) }),
		fx.Invoke(func(p coordinator.Promotion) {
			p.Run(func(ctx context.Context) error {
				close(starting)
				<-ctx.Done()
				events = append(events, "start")
				return nil
			}, func(context.Context) error {
				events = append(events, "stop")
				return nil
			})
		})).RequireStart()
	promoted := make(chan error)
	go func() { promoted <- g.Promote(t.Context()) }()
	<-starting
	graph.RequireStop()
	require.NoError(t, <-promoted)
	require.Error(t, g.Promote(t.Context()), "a promotion after the stop")
	require.Equal(t, []string{"start", "stop"}, events)
}
