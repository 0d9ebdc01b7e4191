package faults

import (
	"context"
	"fmt"
	"io"
	"os"
	"runtime"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/dispatch"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/groups/share"
	"github.com/iggykafka/gateway/internal/replication/importguard"
	"github.com/iggykafka/gateway/plugin"
)

const injected = "NOT_LEADER_OR_FOLLOWER"

var (
	injectedCode = kerr.NotLeaderForPartition.Code
	oneRecord    = recordtest.Values("a")
)

func TestATopicRuleFailsOnlyItsTopic(t *testing.T) {
	t.Parallel()
	g := start(t)
	listOffsets := func(version int16, topics ...topic) kmsg.Request {
		req := &kmsg.ListOffsetsRequest{Version: version, ReplicaID: -1}
		for _, p := range topics {
			partitions := []kmsg.ListOffsetsRequestTopicPartition{{CurrentLeaderEpoch: -1, Timestamp: -1}}
			req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: p.name, Partitions: partitions})
		}
		return req
	}
	commit := func(version int16, topics ...topic) kmsg.Request {
		req := &kmsg.OffsetCommitRequest{Version: version, Group: "billing", Generation: -1}
		for _, p := range topics {
			req.Topics = append(req.Topics, kmsg.OffsetCommitRequestTopic{Topic: p.name, TopicID: p.id, Partitions: []kmsg.OffsetCommitRequestTopicPartition{{Offset: 1}}})
		}
		return req
	}
	failed, served := g.create(t, "failed"), g.create(t, "served")
	for _, api := range []struct {
		name        string
		versions    []int16
		firstWithID int16
		request     func(int16, ...topic) kmsg.Request
	}{
		{"Produce", []int16{3, 12, 13}, 13, func(v int16, topics ...topic) kmsg.Request { return produceRequest(v, oneRecord, topics...) }},
		{"Fetch", []int16{4, 12, 13, 18}, 13, func(v int16, topics ...topic) kmsg.Request { return fetchRequest(v, topics...) }},
		{"ListOffsets", []int16{1, 9}, 100, listOffsets},
		{"OffsetCommit", []int16{2, 9, 10}, 10, commit},
	} {
		conn := g.dial(t, "client")
		rule := g.Add(t, fault{API: api.name, Topic: failed.name, Error: injected})
		for _, v := range api.versions {
			sentFailed, sentServed := failed.sentAs(v, api.firstWithID), served.sentAs(v, api.firstWithID)
			codes := func(topics ...topic) map[topic]int16 {
				return codesOf(call[kmsg.Response](t, conn, api.request(v, topics...)))
			}
			require.Equal(t, map[topic]int16{sentFailed: injectedCode, sentServed: 0}, codes(failed, served), "%s v%d", api.name, v)
			require.Equal(t, map[topic]int16{sentFailed: injectedCode}, codes(failed), "%s v%d", api.name, v)
			require.Equal(t, map[topic]int16{sentServed: 0}, codes(served), "%s v%d", api.name, v)
		}
		require.Equal(t, 2*len(api.versions), rule.Fired(), api.name)
		rule.Clear()
	}
	require.Empty(t, g.stored(t, failed))
	require.Len(t, g.stored(t, served), 6)
	committed, err := g.admin.FetchOffsets(t.Context(), "billing")
	require.NoError(t, err)
	require.Equal(t, []string{"served"}, committed.Partitions().Topics())
}

func TestATopicRuleReachesIntoAFetchSession(t *testing.T) {
	t.Parallel()
	g := start(t)
	for _, version := range []int16{12, 13} {
		failed, served := g.create(t, fmt.Sprint("failed", version)), g.create(t, fmt.Sprint("served", version))
		sentFailed, sentServed := failed.sentAs(version, 13), served.sentAs(version, 13)
		conn, open := g.dial(t, "client"), fetchRequest(version, failed, served)
		open.SessionEpoch = 0
		next := fetchRequest(version) // it lists no topic
		next.SessionID, next.SessionEpoch = call[*kmsg.FetchResponse](t, conn, open).SessionID, 0
		next.MaxWaitMillis, next.MinBytes = 300_000, 1
		require.NotZero(t, next.SessionID)
		fetch := func() *kmsg.FetchResponse {
			next.SessionEpoch++
			resp := call[*kmsg.FetchResponse](t, conn, next)
			require.Equal(t, next.SessionID, resp.SessionID)
			return resp
		}

		rule := g.Add(t, fault{API: "Fetch", Topic: failed.name, Error: injected})
		require.Equal(t, map[topic]int16{sentFailed: injectedCode}, codesOf(fetch()), "an idle partition fails at once")

		call[kmsg.Response](t, conn, produceRequest(version, oneRecord, failed, served))
		resp := fetch()
		require.Equal(t, map[topic]int16{sentFailed: injectedCode, sentServed: 0}, codesOf(resp))
		require.Len(t, resp.Topics, 2)
		require.NotEmpty(t, resp.Topics[0].Partitions[0].RecordBatches)
		require.Empty(t, resp.Topics[1].Partitions[0].RecordBatches)

		rule.Clear()
		resp = fetch()
		require.Equal(t, map[topic]int16{sentFailed: 0, sentServed: 0}, codesOf(resp), "the withheld record arrives")

		rule = g.Add(t, fault{API: "Fetch", Topic: failed.name, Error: injected})
		next.ForgottenTopics = []kmsg.FetchRequestForgottenTopic{{Topic: failed.name, TopicID: failed.id, Partitions: []int32{0}}}
		require.Equal(t, map[topic]int16{sentServed: 0}, codesOf(fetch()))
		require.Zero(t, rule.Fired())
	}
}

func TestOnlyAnErrorOfTheSessionFailsAWholeFetch(t *testing.T) {
	t.Parallel()
	g := start(t)
	orders, conn := g.create(t, "orders"), g.dial(t, "client")
	g.Add(t, fault{API: "Fetch", Error: "FETCH_SESSION_ID_NOT_FOUND", Times: 1})
	g.Add(t, fault{API: "Fetch", Error: "OFFSET_OUT_OF_RANGE", Times: 1})
	require.Equal(t, kerr.FetchSessionIDNotFound.Code, call[*kmsg.FetchResponse](t, conn, fetchRequest(13, orders)).ErrorCode)
	resp := call[*kmsg.FetchResponse](t, conn, fetchRequest(13, orders))
	require.Zero(t, resp.ErrorCode)
	require.Equal(t, map[topic]int16{{id: orders.id}: kerr.OffsetOutOfRange.Code}, codesOf(resp))
}

func TestRulesSelectSkipAndFollowEachOther(t *testing.T) {
	t.Parallel()
	g := start(t)
	first := g.Add(t, fault{API: "heartbeat", Group: "billing", ClientID: "app", Error: "NOT_COORDINATOR", Skip: 1, Times: 2})
	second := g.Add(t, fault{API: "Heartbeat", Group: "billing", ClientID: "app", Error: "rebalance_in_progress", Skip: 1, Times: 1})
	heartbeat := func(clientID, group string) error {
		return kerr.ErrorForCode(call[*kmsg.HeartbeatResponse](t, g.dial(t, clientID), &kmsg.HeartbeatRequest{Group: group, MemberID: "m"}).ErrorCode)
	}
	for _, want := range []error{kerr.UnknownMemberID, kerr.NotCoordinator, kerr.NotCoordinator, kerr.RebalanceInProgress, kerr.UnknownMemberID} {
		require.Equal(t, kerr.UnknownMemberID, heartbeat("other", "billing"))
		require.Equal(t, kerr.UnknownMemberID, heartbeat("app", "other"))
		require.Equal(t, want, heartbeat("app", "billing"))
	}
	require.Equal(t, []int{2, 1}, []int{first.Fired(), second.Fired()})
}

func TestEachTopicOfARequestGetsItsOwnRule(t *testing.T) {
	t.Parallel()
	g := start(t)
	a := g.create(t, "a")
	b := g.create(t, "b")
	c := g.create(t, "c")
	g.Add(t, fault{API: "Produce", Topic: "b", Error: injected})
	g.Add(t, fault{API: "Produce", Topic: "c", Error: "POLICY_VIOLATION"})
	resp := call[kmsg.Response](t, g.dial(t, "client"), produceRequest(13, oneRecord, a, b, c))
	require.Equal(t, map[topic]int16{{id: a.id}: 0, {id: b.id}: injectedCode, {id: c.id}: kerr.PolicyViolation.Code}, codesOf(resp))
}

func TestAConnectionClosesBeforeOrAfterTheRequest(t *testing.T) {
	t.Parallel()
	g := start(t)
	for name, c := range map[string]struct {
		fault  fault
		acks   int16
		stored []string
	}{
		"before":          {fault{Close: true}, -1, nil},
		"after":           {fault{Close: true, After: true}, -1, []string{"a"}},
		"error-no-acks":   {fault{Error: injected}, 0, nil},
		"stored-no-acks":  {fault{Error: injected, After: true}, 0, []string{"a"}},
		"delay-and-close": {fault{Delay: time.Millisecond, Close: true}, -1, nil},
	} {
		p := g.create(t, name)
		c.fault.API, c.fault.Topic = "Produce", name
		g.Add(t, c.fault)
		req := produceRequest(13, oneRecord, p)
		req.Acks = c.acks
		_, err := g.dial(t, "client").Call(req)
		require.ErrorIs(t, err, io.EOF, name)
		require.Equal(t, c.stored, g.stored(t, p), name)
	}
}

func TestARuleForEveryAPI(t *testing.T) {
	t.Parallel()
	g := start(t)
	rule := g.Add(t, fault{API: "*", ClientID: "app", Delay: time.Millisecond, Close: true})
	all := []kmsg.Request{new(kmsg.ApiVersionsRequest), new(kmsg.MetadataRequest), produceRequest(13, oneRecord), fetchRequest(13)}
	for _, req := range all {
		_, err := g.dial(t, "app").Call(req)
		require.ErrorIs(t, err, io.EOF)
		call[kmsg.Response](t, g.dial(t, "other"), req)
	}
	require.Len(t, all, rule.Fired())
	rule.Clear()
	call[kmsg.Response](t, g.dial(t, "app"), all[0])
}

func TestARequestWithoutAcksStoresItsOtherTopics(t *testing.T) {
	t.Parallel()
	g := start(t)
	failed := g.create(t, "failed")
	served := g.create(t, "served")
	g.Add(t, fault{API: "Produce", Topic: failed.name, Error: injected})
	req := produceRequest(13, oneRecord, failed, served)
	req.Acks = 0
	_, err := g.dial(t, "client").Call(req)
	require.ErrorIs(t, err, io.EOF)
	require.Empty(t, g.stored(t, failed))
	require.Equal(t, []string{"a"}, g.stored(t, served))
}

func TestClearingARuleEndsItsDelay(t *testing.T) {
	t.Parallel()
	g := start(t)
	for _, after := range []bool{false, true} {
		p, conn := g.create(t, fmt.Sprint(after)), g.dial(t, "client")
		rule := g.Add(t, fault{API: "Produce", Delay: time.Hour, After: after})
		req := produceRequest(13, oneRecord, p)
		require.NoError(t, conn.Send(req))
		awaitFired(t, rule)
		require.Eventually(t, func() bool { return (len(g.stored(t, p)) == 1) == after }, timeout, time.Millisecond)
		rule.Clear()
		resp, err := conn.Receive(req)
		require.NoError(t, err)
		require.Equal(t, map[topic]int16{{id: p.id}: 0}, codesOf(resp))
		require.Len(t, g.stored(t, p), 1)
	}
}

func TestADelayEndsWithItsConnection(t *testing.T) {
	t.Parallel()
	for _, inFlight := range []int{1, 5} {
		if inFlight > 1 && runtime.GOOS != "linux" {
			t.Skip("only Linux reports a disconnect behind unread requests")
		}
		g := start(t)
		p, conn := g.create(t, "orders"), g.dial(t, "client")
		rule := g.Add(t, fault{API: "Produce", Delay: time.Hour, Times: 1})
		for range inFlight {
			require.NoError(t, conn.Send(produceRequest(13, oneRecord, p)))
		}
		awaitFired(t, rule)
		require.NoError(t, conn.Conn.(interface{ CloseWrite() error }).CloseWrite())
		_, err := conn.ReadFrame()
		require.Error(t, err)
		require.NotErrorIs(t, err, os.ErrDeadlineExceeded)
		require.Empty(t, g.stored(t, p))
	}
}

func TestADelayAndItsRuleEndWithTheGateway(t *testing.T) {
	t.Parallel()
	g := start(t)
	for _, after := range []bool{false, true} {
		rule, conn := g.Add(t, fault{API: "Heartbeat", Delay: time.Hour, After: after}), g.dial(t, "client")
		req := &kmsg.HeartbeatRequest{Group: "billing"}
		require.NoError(t, conn.Send(req))
		awaitFired(t, rule)
		g.Restart()
		_, err := conn.Receive(req)
		require.Equal(t, after, err == nil, "only a request that was applied gets its response: %v", err)
		call[kmsg.Response](t, g.dial(t, "client"), req)
	}
}

func TestTheGatewaysOwnRequestsAreExempt(t *testing.T) {
	t.Parallel()
	var table *dispatch.Table
	g := start(t, fx.Populate(&table))
	rule := g.Add(t, fault{API: "Heartbeat", Close: true})
	_, err := table.Handler(kmsg.Heartbeat.Int16()).Handle(t.Context(), handler.Call{Listener: handler.Listener{Internal: true}}, new(kmsg.HeartbeatRequest))
	require.NoError(t, err)
	require.Zero(t, rule.Fired())
}

func TestWhileOffNothingIsWrapped(t *testing.T) {
	t.Parallel()
	var table *dispatch.Table
	var url string
	gatewaytest.Start(t, gatewaytest.Dev(), gatewaytest.Admin(&url), fx.Populate(&table))
	for _, spec := range table.Specs() {
		require.Empty(t, table.Chain(spec.Key))
	}
	_, err := runCommand(t, url, "add", "Produce", "--close")
	require.ErrorContains(t, err, "start the gateway with --faults")
}

func TestWhileOnFeaturesAndPluginsKeepWorking(t *testing.T) {
	t.Parallel()
	own := plugin.New("faults",
		plugin.Around(func(context.Context, handler.Call, *kmsg.HeartbeatRequest, plugin.Next[*kmsg.HeartbeatResponse]) (*kmsg.HeartbeatResponse, error) {
			return &kmsg.HeartbeatResponse{ErrorCode: kerr.PolicyViolation.Code}, nil
		}),
		admin.Out{Route: admin.Route{Pattern: "GET /faults", Handler: teapot}})
	g := start(t, own, fx.Invoke(func(table *dispatch.Table, shares *share.Service, imports importguard.In) {
		overlaps, _ := table.Overlap(kmsg.Produce.Int16())
		require.True(t, overlaps)
		require.NotNil(t, shares)
		require.Empty(t, importguard.Find(imports))
	}))
	g.Add(t, fault{API: "Heartbeat", Error: "NOT_COORDINATOR", Times: 1})
	for _, want := range []*kerr.Error{kerr.NotCoordinator, kerr.PolicyViolation} {
		require.Equal(t, want.Code, call[*kmsg.HeartbeatResponse](t, g.dial(t, "client"), new(kmsg.HeartbeatRequest)).ErrorCode)
	}
}

func TestAConsumerLosesNothingToAFailingTopic(t *testing.T) {
	t.Parallel()
	g := start(t)
	failed, served := g.create(t, "failed"), g.create(t, "served")
	conn, consumer := g.dial(t, "producer"), newClient(t, g.Addr(), kgo.ConsumeTopics("failed", "served"), kgo.FetchMaxWait(50*time.Millisecond))
	poll := func(count int) (read []string) {
		for len(read) < count {
			fetches := consumer.PollFetches(t.Context())
			require.NoError(t, fetches.Err())
			fetches.EachRecord(func(r *kgo.Record) { read = append(read, fmt.Sprint(r.Topic, r.Offset)) })
		}
		return read
	}
	call[kmsg.Response](t, conn, produceRequest(13, oneRecord, failed, served))
	require.ElementsMatch(t, []string{"failed0", "served0"}, poll(2))

	rule := g.Add(t, fault{API: "Fetch", Topic: "failed", Error: injected})
	awaitFired(t, rule)
	call[kmsg.Response](t, conn, produceRequest(13, oneRecord, failed, served))
	require.Equal(t, []string{"served1"}, poll(1))
	rule.Clear()
	require.Equal(t, []string{"failed1"}, poll(1))
}
