package plugin

import (
	"context"
	"errors"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/security"
)

type safeText string

func (s safeText) SafeForLog() string { return string(s) }

func TestSlowRejectionsAreReportedAndLogged(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		core, lines := observer.New(zap.InfoLevel)
		f, err := newFilter("strict", Filter{Topics: []string{"*"}, Produce: func(_ context.Context, _ handler.Call, r *Record) error {
			time.Sleep(time.Second)
			return Reject("%s: %q, %w", safeText("bad email"), r.Value, errors.New("secret"))
		}}, nil, zap.New(core), prometheus.NewRegistry())
		require.NoError(t, err)
		values := make([]string, 100) // together they take longer than a request may
		for i := range values {
			values[i] = "secret"
		}
		req := &kmsg.ProduceRequest{Topics: []kmsg.ProduceRequestTopic{
			{Topic: "orders", Partitions: []kmsg.ProduceRequestTopicPartition{{Records: recordtest.Values(values...).Bytes()}}},
		}}
		failures, err := f.filterRequest(t.Context(), handler.Call{Principal: security.Anonymous, Host: "/127.0.0.1", ClientID: "shop"}, req)
		require.NoError(t, err)
		require.Equal(t, kerr.InvalidRecord.Code, failures[partitionKey{topic: "orders"}].code)
		require.Equal(t, map[string]any{
			"plugin": "strict", "topic": "orders", "partition": int32(0), "principal": "User:ANONYMOUS", "host": "/127.0.0.1", "client_id": "shop",
			"reason": "bad email: (hidden), (hidden)",
		}, lines.All()[0].ContextMap())
	})
}

func TestRejectionLogIsLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		l, busy := newRejectionLog(zap.NewNop()), rejectionSource{topic: "busy"}
		for i := range 1000 {
			require.Equal(t, i == 0, l.allow(busy))
		}
		for i := 1; i < 1000; i++ {
			require.Equal(t, i < rejectionBurst, l.allow(rejectionSource{topic: fmt.Sprint(i)}))
		}
		time.Sleep(rejectionInterval)
		require.True(t, l.allow(busy))
	})
}
