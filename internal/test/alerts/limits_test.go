//go:build synctests

package alerts

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// commitIn commits an offset of the first partition, with metadata.
func commitIn(t *testing.T, admin *kadm.Client, group, metadata string) {
	offsets := kadm.OffsetsList{{Topic: topic, LeaderEpoch: -1, Metadata: metadata}}
	require.NoError(t, admin.CommitAllOffsets(t.Context(), group, offsets.Offsets()))
}

func TestOnlyGroupsWithMembersNearlyReachALimit(t *testing.T) {
	for name, spec := range map[string]sim.Spec{"embedded": embedded(), "active": specOf(sim.Active)} {
		t.Run(name, func(t *testing.T) {
			evaluate(t, func(t *testing.T, s *scraper) {
				configure := spec.Configure
				spec.Configure = func(c *app.Config) {
					configure(c)
					c.Groups.Coordinator, c.Groups.MaxGroups = "durable", 8
				}
				d := deploy(t, s, spec)
				client := d.Client()
				defer client.Close()
				admin := kadm.NewClient(client)
				for i := range 20 {
					commitIn(t, admin, fmt.Sprint("job-", i), "")
				}
				_, err := admin.CreateTopic(t.Context(), 1, 1, nil, "idle")
				require.NoError(t, err)
				join := func(group string) *kgo.Client { return d.Client(kgo.ConsumerGroup(group), kgo.ConsumeTopics("idle")) }
				for i := range 5 {
					defer join(fmt.Sprint("service-", i)).Close()
				}
				s.expectNoneSoFar(6 * time.Minute)
				sixth := join("service-5")
				s.expect(7*time.Minute, "LimitNearlyReached")

				sixth.Close()
				s.expect(time.Minute)
			})
		})
	}
}

// The embedded store's estimate of its offsets grows with every commit, and these take it to three quarters.
func TestOverwrittenOffsetsRaiseNoAlert(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		metadata := strings.Repeat("m", 32_000)
		spec := embedded()
		configure := spec.Configure
		spec.Configure = func(c *app.Config) {
			configure(c)
			c.Offsets.MetadataMax = len(metadata)
		}
		d := deploy(t, s, spec)
		client := d.Client()
		defer client.Close()
		s.expectNoneSoFar(time.Minute)
		for range 6500 {
			commitIn(t, kadm.NewClient(client), "busy", metadata)
		}
		metrics, err := get(d, d.Controller(), "/metrics")
		require.NoError(t, err)
		require.Regexp(t, `kafka_gateway_limit_used_ratio\{limit="committed_offsets"\} (0\n|0\.00|.*e-)`, metrics)
		s.expectNoneSoFar(8 * time.Minute)
	})
}
