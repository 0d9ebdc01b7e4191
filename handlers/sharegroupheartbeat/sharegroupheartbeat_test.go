package sharegroupheartbeat_test

import (
	"context"
	"testing"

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
	"github.com/iggykafka/gateway/handlers/sharegroupheartbeat"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

type store struct{}

func (store) AllTopics(context.Context) ([]backend.Topic, error) {
	return []backend.Topic{{Name: "t", ID: uuid.UUID{15: 1}, Partitions: 2}}, nil
}

func newHandler() handler.Handler {
	return sharegroupheartbeat.New(memory.New(coordinator.DefaultConfig(), memory.WithFirstEpoch(nil)), store{})
}

func TestConform(t *testing.T) { handlertest.Conform(t, newHandler()) }

func TestReadme(t *testing.T) { handlertest.Readme(t, newHandler(), "README.md") }

func Fuzz(f *testing.F) { handlertest.Fuzz(f, newHandler()) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(*testing.T) handlertest.Env { return handlertest.Env{Handler: newHandler()} })
}

func TestShareGroupsOff(t *testing.T) {
	h := sharegroupheartbeat.New(nil, store{})
	require.True(t, h.Spec().IsHidden())
	resp, err := h.Handle(t.Context(), handler.Call{}, &kmsg.ShareGroupHeartbeatRequest{Version: 1})
	require.NoError(t, err)
	require.Equal(t, kerr.UnsupportedVersion.Code, resp.(*kmsg.ShareGroupHeartbeatResponse).ErrorCode)
}
