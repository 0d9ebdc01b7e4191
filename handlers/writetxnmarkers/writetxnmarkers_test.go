package writetxnmarkers_test

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/handlers/writetxnmarkers"
	"github.com/iggykafka/gateway/internal/test/txntest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

var withoutStore = backend.Complete(nil)

func TestConform(t *testing.T) { handlertest.Conform(t, writetxnmarkers.New(withoutStore)) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, writetxnmarkers.New(withoutStore), "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, writetxnmarkers.New(withoutStore)) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		s := embeddedtest.Open(t)
		_, err := s.CreateTopic(t.Context(), backend.NewTopic{Name: "a", Partitions: 2})
		require.NoError(t, err)
		return handlertest.Env{Handler: writetxnmarkers.New(s), Commands: txntest.Commands(s)}
	})
}

func request() *kmsg.WriteTxnMarkersRequest {
	return &kmsg.WriteTxnMarkersRequest{Version: 1, Markers: []kmsg.WriteTxnMarkersRequestMarker{{
		Topics: []kmsg.WriteTxnMarkersRequestMarkerTopic{{Topic: "a", Partitions: []int32{0}}},
	}}}
}

func TestBackendWithoutTransactions(t *testing.T) {
	s := embeddedtest.Open(t)
	require.False(t, writetxnmarkers.New(s).Spec().IsHidden())
	h := writetxnmarkers.New(backend.Complete(struct{ backend.Basic }{s}))
	require.True(t, h.Spec().IsHidden())
	resp, err := h.Handle(t.Context(), handler.Call{}, request())
	require.NoError(t, err)
	require.Equal(t, kerr.UnsupportedVersion.Code, resp.(*kmsg.WriteTxnMarkersResponse).Markers[0].Topics[0].Partitions[0].ErrorCode)
}

func TestReserve(t *testing.T) {
	handlertest.Spent(t, writetxnmarkers.New(embeddedtest.Open(t)), request())
}

func TestClientGoesAway(t *testing.T) {
	handlertest.Gone(t, writetxnmarkers.New(embeddedtest.Open(t)), request())
}
