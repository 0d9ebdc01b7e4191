package faults

import (
	"context"
	"reflect"
	"slices"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// These tests cover the helpers that fault injection shares with other plugins.

var freeze = plugin.New("freeze", func(store backend.Backend) plugin.Middleware {
	type response = *kmsg.ProduceResponse
	return plugin.Around(func(ctx context.Context, call handler.Call, req *kmsg.ProduceRequest, next plugin.Next[response]) (response, error) {
		names, err := plugin.TopicNames(ctx, store, req)
		if err != nil {
			return nil, err
		}
		if slices.Contains(names, "frozen") {
			return plugin.ErrorResponse[response](ctx, call, req, kerr.PolicyViolation, "The request has a frozen topic.")
		}
		return next(ctx)
	})
})

func TestAGuardByNameStopsOldAndCurrentClients(t *testing.T) {
	t.Parallel()
	addr := gatewaytest.Start(t, freeze)
	for _, versions := range []*kversion.Versions{kversion.V3_9_0(), kversion.Stable()} {
		client := newClient(t, addr, kgo.MaxVersions(versions))
		produce(t, client)
		require.ErrorIs(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "frozen"}).FirstErr(), kerr.PolicyViolation)
	}
}

func TestTopicNames(t *testing.T) {
	t.Parallel()
	var store backend.Backend
	a := start(t, fx.Populate(&store))
	id := a.create(t, "a").id
	for _, c := range []struct {
		req  kmsg.Request
		want []string
	}{
		{&kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{{TopicID: [16]byte{9}}, {TopicID: id}, {Topic: "b"}}}, []string{"", "a", "b"}},
		{&kmsg.FetchRequest{Topics: []kmsg.FetchRequestTopic{{TopicID: id}}, ForgottenTopics: []kmsg.FetchRequestForgottenTopic{{Topic: "b"}}}, []string{"a"}},
		{&kmsg.ShareFetchRequest{Topics: []kmsg.ShareFetchRequestTopic{{TopicID: id}}}, []string{"a"}},
		{&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("b")}, {TopicID: id}}}, []string{"b", "a"}},
		{&kmsg.DeleteTopicsRequest{TopicNames: []string{"b"}}, []string{"b"}},
		{&kmsg.OffsetFetchRequest{Groups: []kmsg.OffsetFetchRequestGroup{{Topics: []kmsg.OffsetFetchRequestGroupTopic{{TopicID: id}}}}}, []string{"a"}},
		{&kmsg.ConsumerGroupHeartbeatRequest{SubscribedTopicNames: []string{"b"}}, []string{"b"}},
		{&kmsg.AlterConfigsRequest{Resources: []kmsg.AlterConfigsRequestResource{
			{ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1"}, {ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: "b"},
		}}, []string{"b"}},
		{&kmsg.DescribeGroupsRequest{Groups: []string{"g"}}, []string{}},
	} {
		names, err := plugin.TopicNames(t.Context(), store, c.req)
		require.NoError(t, err)
		require.Equal(t, c.want, names, "%T", c.req)
	}
	_, err := plugin.TopicNames(t.Context(), unavailable{}, produceRequest(13, oneRecord, topic{id: id}))
	require.ErrorIs(t, err, backend.ErrUnavailable)
}

type unavailable struct{ backend.Topics }

func (unavailable) TopicByID(context.Context, uuid.UUID) (backend.Topic, error) {
	return backend.Topic{}, backend.ErrUnavailable
}

// populate gives every list one element.
func populate(v reflect.Value) {
	switch v.Kind() {
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
		populate(v.Index(0))
	case reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				populate(value)
			}
		}
	}
}

func TestEveryVersionOfEveryAPICanGetAnError(t *testing.T) {
	t.Parallel()
	g := start(t)
	conn := g.dial(t, "client")
	for _, api := range call[*kmsg.ApiVersionsResponse](t, conn, new(kmsg.ApiVersionsRequest)).ApiKeys {
		req := kmsg.RequestForKey(api.ApiKey)
		if req == nil { // the gateway's own API
			continue
		}
		populate(reflect.ValueOf(req).Elem())
		if produce, ok := req.(*kmsg.ProduceRequest); ok {
			produce.Acks, api.MinVersion = -1, 3
		}
		rule := g.Add(t, fault{API: kmsg.NameForKey(api.ApiKey), Error: "INVALID_REGISTRATION"})
		for version := api.MinVersion; version <= api.MaxVersion; version++ {
			req.SetVersion(version)
			resp := call[kmsg.Response](t, g.dial(t, "client"), req)
			require.Contains(t, string(resp.AppendTo(nil)), "\x00\x77", "%T v%d", req, version)
		}
		rule.Clear()
	}
}

func TestErrorResponseOfAnotherAPI(t *testing.T) {
	t.Parallel()
	_, err := plugin.ErrorResponse[*kmsg.FetchResponse](t.Context(), handler.Call{}, new(kmsg.HeartbeatRequest), kerr.PolicyViolation, "")
	require.EqualError(t, err, "the response to a *kmsg.HeartbeatRequest is not a *kmsg.FetchResponse")
}
