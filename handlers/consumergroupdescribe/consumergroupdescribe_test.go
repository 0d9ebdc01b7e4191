package consumergroupdescribe_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/handlers/consumergroupdescribe"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// newGroups returns a coordinator with the classic group "classic" and the consumer
// group "g". There, "a" holds both partitions of "t" and the classic member "c" waits
// for one.
func newGroups(t testing.TB) *memory.Coordinator {
	cfg := coordinator.DefaultConfig()
	cfg.InitialRebalanceDelay, cfg.RetainClientIdentity, cfg.ConsumerSessionTimeout = 0, coordinator.On, time.Hour
	c := memory.New(cfg, memory.WithFirstEpoch(nil), memory.WithMemberIDs(func(coordinator.JoinRequest) string { return "c" }))
	join(t, c, coordinator.ConsumerHeartbeatRequest{
		Group: "g", MemberID: "a", InstanceID: new("i"), RackID: new("r"), ClientID: "app", ClientHost: "/10.0.0.7",
		Topics: []string{"t"}, Pattern: new("x.*"),
		Catalog: &coordinator.Catalog{Version: 1, Topics: []coordinator.Topic{{Name: "t", ID: uuid.UUID{15: 1}, Partitions: 2}}},
	})
	metadata := kmsg.ConsumerMemberMetadata{Topics: []string{"t"}}
	for _, group := range []string{"g", "classic"} {
		require.Equal(t, coordinator.None, c.Join(context.Background(), coordinator.JoinRequest{
			Group: group, SessionTimeout: 30 * time.Minute, ProtocolType: "consumer",
			Protocols: []coordinator.Protocol{{Name: "range", Metadata: metadata.AppendTo(nil)}},
		}).Code)
	}
	return c
}

func join(t testing.TB, c *memory.Coordinator, r coordinator.ConsumerHeartbeatRequest) {
	r.Owned = []coordinator.TopicPartitions{}
	require.Equal(t, coordinator.None, c.ConsumerHeartbeat(context.Background(), r).Code)
}

func TestConform(t *testing.T) { handlertest.Conform(t, consumergroupdescribe.New(newGroups(t))) }

func TestReadme(t *testing.T) { handlertest.Readme(t, consumergroupdescribe.New(nil), "README.md") }

func Fuzz(f *testing.F) { handlertest.Fuzz(f, consumergroupdescribe.New(newGroups(f))) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		return handlertest.Env{Handler: consumergroupdescribe.New(newGroups(t))}
	})
}

func TestWithoutTheCapability(t *testing.T) {
	h := consumergroupdescribe.New(nil)
	require.True(t, h.Spec().IsHidden())
	resp, err := h.Handle(t.Context(), handler.Call{MaxFrame: 100}, &kmsg.ConsumerGroupDescribeRequest{Groups: []string{"g"}})
	require.NoError(t, err)
	require.Equal(t, kerr.UnsupportedVersion.Code, resp.(*kmsg.ConsumerGroupDescribeResponse).Groups[0].ErrorCode)
}

// A response is sent if it is exactly as large as a frame, and not if it is one byte
// larger.
func TestSizeIsExact(t *testing.T) {
	for seed := range uint64(40) {
		rng := rand.New(rand.NewPCG(seed, 0))
		text := func(prefix string, i int) string { return fmt.Sprint(prefix, i, strings.Repeat("x", rng.IntN(200))) }
		catalog := &coordinator.Catalog{Version: 2}
		var names []string
		for i := range byte(5) {
			names = append(names, text("t", int(i)))
			catalog.Topics = append(catalog.Topics, coordinator.Topic{Name: names[i], ID: uuid.UUID{i + 1}, Partitions: 1 + rng.Int32N(150)})
		}
		c := newGroups(t)
		for i := range rng.IntN(6) {
			r := coordinator.ConsumerHeartbeatRequest{Group: "g", MemberID: text("m", i), ClientID: text("c", i), Topics: names[rng.IntN(6):], Catalog: catalog}
			if rng.IntN(2) == 0 {
				r.InstanceID, r.RackID, r.Pattern = new(text("i", i)), new(text("r", i)), new(text("p", i))
			}
			join(t, c, r)
		}
		h := consumergroupdescribe.New(c)
		req := &kmsg.ConsumerGroupDescribeRequest{Version: int16(seed % 2), Groups: []string{"g", "classic", "", text("none", 0)}}
		resp, err := h.Handle(t.Context(), handler.Call{MaxFrame: 1 << 20}, req)
		require.NoError(t, err)
		resp.SetVersion(req.Version)
		size := 5 + len(resp.AppendTo(nil))
		_, err = h.Handle(t.Context(), handler.Call{MaxFrame: size}, req)
		require.NoError(t, err)
		_, err = h.Handle(t.Context(), handler.Call{MaxFrame: size - 1}, req)
		require.ErrorIs(t, err, coordinator.ErrTooLarge)
	}
}
