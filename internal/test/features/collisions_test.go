//go:build synctests

package features

import (
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/test/sim"
)

func createTopics(names ...string) *kmsg.CreateTopicsRequest {
	req := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 60_000}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: 1, ReplicationFactor: 1})
	}
	return req
}

// Writes are slow, so the second request has checked its name before the first has created its topic.
func TestConcurrentRequestsCannotCreateCollidingTopics(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		d := sim.Start(t, sim.Spec{Mode: sim.Active, Gateways: 2})
		controller, member := d.Controller(), d.Gateways[2-d.Controller().ID]
		d.Iggy.SetWriteTime(100 * time.Millisecond)
		during := func(name string, second func()) {
			var first sync.WaitGroup
			defer first.Wait()
			first.Go(func() {
				resp, err := controller.Call(t.Context(), createTopics(name))
				if assert.NoError(t, err) {
					assert.Zero(t, resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
				}
			})
			time.Sleep(50 * time.Millisecond)
			second()
		}

		during("a.b", func() {
			refused := ask[*kmsg.CreateTopicsResponse](t, controller, createTopics("a_b")).Topics[0]
			require.Equal(t, kerr.InvalidTopicException.Code, refused.ErrorCode)
			require.Equal(t, "Topic 'a_b' collides with existing topic: a.b", *refused.ErrorMessage)
		})
		during("c.d", func() {
			autoCreate := &kmsg.MetadataRequest{Version: 9, AllowAutoTopicCreation: true, Topics: []kmsg.MetadataRequestTopic{{Topic: new("c_d")}}}
			require.Equal(t, kerr.InvalidTopicException.Code, ask[*kmsg.MetadataResponse](t, member, autoCreate).Topics[0].ErrorCode)
		})
		ask[*kmsg.CreateTopicsResponse](t, controller, createTopics("e.f", "e_f")) // as in Kafka, one request may do that

		var names []string
		for _, topic := range ask[*kmsg.MetadataResponse](t, controller, &kmsg.MetadataRequest{Version: 9}).Topics {
			if !topic.IsInternal {
				names = append(names, *topic.Topic)
			}
		}
		require.ElementsMatch(t, []string{"a.b", "c.d", "e.f", "e_f"}, names)
	})
}
