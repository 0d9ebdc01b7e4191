package memory_test

import (
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
)

var epochTopic = coordinator.Topic{Name: "t", ID: uuid.UUID{1}, Partitions: 1}

// heartbeatAt sends a heartbeat of the static member "a", and returns its new epoch.
func heartbeatAt(t *testing.T, c *memory.Coordinator, epoch int32) int32 {
	result := c.ConsumerHeartbeat(t.Context(), coordinator.ConsumerHeartbeatRequest{
		Group: "g", MemberID: "a", InstanceID: new("i"), Epoch: epoch, Topics: []string{"t"}, RebalanceTimeout: time.Minute,
		Owned: []coordinator.TopicPartitions{}, Catalog: &coordinator.Catalog{Version: 1, Topics: []coordinator.Topic{epochTopic}},
	})
	require.Equal(t, coordinator.None, result.Code, result.Message)
	require.Less(t, result.Epoch, int32(1<<24), "librdkafka misreads the member ID before a higher epoch")
	return result.Epoch
}

func commitAt(t *testing.T, c *memory.Coordinator, epoch int32) coordinator.Code {
	return c.CheckCommit(t.Context(), coordinator.HeartbeatRequest{
		Group: "g", MemberID: "a", InstanceID: new("i"), Generation: epoch,
		Commit: &coordinator.Commit{Partitions: []coordinator.Partition{{Topic: epochTopic.ID}}},
	})
}

func TestEpochOfAForgottenGroupStaysInvalid(t *testing.T) {
	cfg := coordinator.DefaultConfig()
	cfg.InitialRebalanceDelay = 0
	for name, forget := range map[string]func(*testing.T, *memory.Coordinator) *memory.Coordinator{
		"restart": func(*testing.T, *memory.Coordinator) *memory.Coordinator { return memory.New(cfg) },
		"last member left": func(t *testing.T, c *memory.Coordinator) *memory.Coordinator {
			heartbeatAt(t, c, coordinator.LeaveEpoch)
			return c
		},
		"restart, and a classic member joins first": func(t *testing.T, _ *memory.Coordinator) *memory.Coordinator {
			c := memory.New(cfg)
			joined := c.Join(t.Context(), coordinator.JoinRequest{
				Group: "g", SessionTimeout: time.Minute, ProtocolType: "consumer",
				Protocols: []coordinator.Protocol{{Name: "range", Metadata: new(kmsg.ConsumerMemberMetadata).AppendTo(nil)}},
			})
			require.Equal(t, coordinator.None, joined.Code)
			return c
		},
	} {
		t.Run(name, func(t *testing.T) {
			c := memory.New(cfg)
			old := heartbeatAt(t, c, coordinator.JoinEpoch)
			c = forget(t, c)
			// The second round is the return of a static member, which keeps its partitions.
			for range 2 {
				require.Equal(t, coordinator.None, commitAt(t, c, heartbeatAt(t, c, coordinator.JoinEpoch)))
				require.Equal(t, coordinator.StaleMemberEpoch, commitAt(t, c, old))
				require.Equal(t, coordinator.StaleMemberEpoch, commitAt(t, c, 2), "the first epoch of release 0.2.0")
				heartbeatAt(t, c, coordinator.StaticLeaveEpoch)
			}
		})
	}
}
