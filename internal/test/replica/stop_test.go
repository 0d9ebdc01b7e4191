//go:build synctests

package replica

import (
	"context"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

func TestStuckWriteDoesNotFailTheShutdown(t *testing.T) {
	embedded(t, func(t *testing.T, s *scene) {
		var stuck atomic.Bool
		s.replica.Config.Mirror.ExemptPlugins = []string{"stuck"}
		s.replica.Modules = append(s.replica.Modules, plugin.New("stuck", plugin.Around(
			func(context.Context, handler.Call, *kmsg.ProduceRequest, plugin.Next[*kmsg.ProduceResponse]) (*kmsg.ProduceResponse, error) {
				stuck.Store(true)
				<-t.Context().Done()
				return nil, context.Canceled
			})))
		s.start(s.replica)
		s.Await("a write to the state topic", stuck.Load)
		s.replica.Stop()
		require.NoError(t, s.replica.Err())
	})
}
