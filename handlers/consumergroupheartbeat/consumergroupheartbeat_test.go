package consumergroupheartbeat_test

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/cockroachdb/datadriven"
	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/handlers/consumergroupheartbeat"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type store struct {
	topics []backend.Topic
	err    error
	reads  int
}

func (s *store) AllTopics(context.Context) ([]backend.Topic, error) {
	s.reads++
	return s.topics, s.err
}

// add adds a topic with one partition. Names must come in order.
func (s *store) add(name string) {
	s.topics = append(s.topics, backend.Topic{Name: name, ID: uuid.UUID{15: byte(len(s.topics) + 1)}, Partitions: 1})
}

func newHandler(topics ...string) (handler.Handler, *store) {
	s := &store{}
	for _, name := range topics {
		s.add(name)
	}
	return consumergroupheartbeat.New(memory.New(coordinator.DefaultConfig(), memory.WithFirstEpoch(nil)), s), s
}

func plain() handler.Handler {
	h, _ := newHandler("t")
	return h
}

func TestConform(t *testing.T) { handlertest.Conform(t, plain()) }

func TestReadme(t *testing.T) { handlertest.Readme(t, plain(), "README.md") }

func Fuzz(f *testing.F) { handlertest.Fuzz(f, plain()) }

// TestScenarios starts with the topics "log-a", "log-b" and "t", whose IDs end in 1, 2
// and 3. "create" adds one, and "fail" makes the backend fail.
func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(*testing.T) handlertest.Env {
		h, s := newHandler("log-a", "log-b", "t")
		return handlertest.Env{Handler: h, Commands: map[string]func(*testing.T, *datadriven.TestData) string{
			"create": func(_ *testing.T, d *datadriven.TestData) string { s.add(d.CmdArgs[0].Key); return "ok" },
			"fail":   func(*testing.T, *datadriven.TestData) string { s.err = backend.ErrUnavailable; return "ok" },
		}}
	})
}

func joining(pattern string) *kmsg.ConsumerGroupHeartbeatRequest {
	return &kmsg.ConsumerGroupHeartbeatRequest{
		Version: 1, Group: "g", MemberID: "a", SubscribedTopicRegex: &pattern, Topics: []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
}

func send(t *testing.T, h handler.Handler, call handler.Call, req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
	resp, err := h.Handle(t.Context(), call, req)
	require.NoError(t, err)
	return resp.(*kmsg.ConsumerGroupHeartbeatResponse)
}

func TestWithoutTheCapability(t *testing.T) {
	h := consumergroupheartbeat.New(nil, &store{})
	require.True(t, h.Spec().IsHidden())
	require.Equal(t, kerr.UnsupportedVersion.Code, send(t, h, handler.Call{}, joining("t")).ErrorCode)
}

func TestVersion0GetsAMemberID(t *testing.T) {
	req := joining("t")
	req.Version, req.MemberID = 0, ""
	require.Len(t, *send(t, plain(), handler.Call{}, req).MemberID, 22)
}

func TestOversizedStrings(t *testing.T) {
	long := strings.Repeat("x", 1<<15)
	for name, c := range map[string]struct {
		change func(*kmsg.ConsumerGroupHeartbeatRequest)
		want   *kerr.Error
	}{
		"group":    {func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.Group = long }, kerr.InvalidGroupID},
		"member":   {func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.MemberID = long }, kerr.InvalidRequest},
		"instance": {func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.InstanceID = &long }, kerr.InvalidRequest},
		"rack":     {func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.RackID = &long }, kerr.InvalidRequest},
		"topic":    {func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicNames = []string{long} }, kerr.InvalidRequest},
		"pattern":  {func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.SubscribedTopicRegex = &long }, kerr.InvalidRequest},
		"assignor": {func(r *kmsg.ConsumerGroupHeartbeatRequest) { r.ServerAssignor = &long }, kerr.UnsupportedAssignor},
		"repetitions": {func(r *kmsg.ConsumerGroupHeartbeatRequest) {
			r.SubscribedTopicRegex = new(strings.Repeat("(ab){1000}", 100))
		}, kerr.InvalidRegularExpression},
		"classes": {func(r *kmsg.ConsumerGroupHeartbeatRequest) {
			r.SubscribedTopicRegex = new(strings.Repeat(`\pL`, 10_000))
		}, kerr.InvalidRegularExpression},
	} {
		req := joining("t")
		c.change(req)
		resp := send(t, plain(), handler.Call{}, req)
		require.Equal(t, c.want.Code, resp.ErrorCode, name)
		require.Less(t, len(*resp.ErrorMessage), 1<<15, name)
	}
}

func TestChangedACLsTakeEffect(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, _ := newHandler("a", "b")
		resp := send(t, h, handler.Call{}, joining(".*"))
		require.Len(t, resp.Assignment.Topics, 2)
		denied, err := handlertest.ParseRight("describe:topic:b")
		require.NoError(t, err)
		call := handler.Call{Access: &handlertest.Access{All: true, Deny: []handlertest.Right{denied}}}
		beat := &kmsg.ConsumerGroupHeartbeatRequest{Version: 1, Group: "g", MemberID: "a", MemberEpoch: resp.MemberEpoch, RebalanceTimeoutMillis: -1}
		time.Sleep(30 * time.Second)
		require.Nil(t, send(t, h, call, beat).Assignment)
		time.Sleep(30 * time.Second)
		require.Len(t, send(t, h, call, beat).Assignment.Topics, 1)
	})
}

func TestManyTopicsAreNotReadForEveryHeartbeat(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h, s := newHandler()
		for i := range 200 {
			s.add(fmt.Sprintf("t%03d", i))
		}
		send(t, h, handler.Call{}, joining("u"))
		s.add("u")
		require.Empty(t, send(t, h, handler.Call{}, joining("u")).Assignment.Topics)
		require.Equal(t, 1, s.reads)
		time.Sleep(10 * time.Millisecond)
		require.Len(t, send(t, h, handler.Call{}, joining("u")).Assignment.Topics, 1)
	})
}
