//go:build synctests

package simulation

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/plugin"
)

// replicaSide is the gateway of the source or of the replica. Its middleware shows migrate what
// one gateway cannot: partitions without a leader.
type replicaSide struct {
	*sim.Gateway
	t       *testing.T
	name    string
	history sideHistory
	trap    *atomic.Pointer[requestTrap]
	// denied are the ACLs against migrate that the side is meant to have.
	denied []denial

	mu sync.Mutex
	// offline says for each offline partition whether Metadata shows that. At first, Kafka's does not.
	offline map[place]bool
}

// requestTrap holds a request of migrate, before or after its handler, so that a fault strikes in that phase.
type requestTrap struct {
	countdown atomic.Int64
	reached   chan string
	resume    chan struct{}
}

func newReplicaSide(t *testing.T, name string, g *sim.Gateway, trap *atomic.Pointer[requestTrap]) *replicaSide {
	s := &replicaSide{Gateway: g, t: t, name: name, history: sideHistory{}, trap: trap, offline: map[place]bool{}}
	g.Modules = append(g.Modules, plugin.New("faults", plugin.Concurrent, plugin.ShareGroups, plugin.AroundAll(s.handle)))
	g.Config.Mirror.ExemptPlugins = []string{"faults"}
	return s
}

func (s *replicaSide) up() bool { return s.Backend() != nil }

func (s *replicaSide) observe() {
	if b := s.Backend(); b != nil {
		require.NoError(s.t, s.history.observe(s.t.Context(), b), "reading the %s", s.name)
	}
}

func (s *replicaSide) handle(ctx context.Context, call handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	if call.Host != "/"+replicatorIP.String() {
		return next(ctx)
	}
	s.pass("before", req)
	resp, err := next(ctx)
	s.pass("after", req)
	s.hideLeaders(ctx, resp)
	return resp, err
}

func (s *replicaSide) pass(phase string, req kmsg.Request) {
	if t := s.trap.Load(); t != nil && t.countdown.Add(-1) == 0 {
		t.reached <- phase + " " + kmsg.NameForKey(req.Key()) + " on the " + s.name
		<-t.resume
	}
}

func (s *replicaSide) isOffline(p place) (shown, offline bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	shown, offline = s.offline[p]
	return shown, offline
}

func (s *replicaSide) setOffline(p place, shown bool) (heal func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.offline[p] = shown
	return func() {
		s.mu.Lock()
		defer s.mu.Unlock()
		delete(s.offline, p)
	}
}

func (s *replicaSide) hideLeaders(ctx context.Context, resp kmsg.Response) {
	offline := func(topic string, index int32) bool {
		_, offline := s.isOffline(place{topic, index})
		return offline
	}
	switch resp := resp.(type) {
	case *kmsg.MetadataResponse:
		for i, t := range resp.Topics {
			for j, p := range t.Partitions {
				if shown, _ := s.isOffline(place{*t.Topic, p.Partition}); shown {
					p.ErrorCode, p.Leader, p.ISR, p.OfflineReplicas = kerr.LeaderNotAvailable.Code, -1, nil, p.Replicas
					resp.Topics[i].Partitions = slices.Clone(resp.Topics[i].Partitions) // topics share it
					resp.Topics[i].Partitions[j] = p
				}
			}
		}
	case *kmsg.ListOffsetsResponse:
		for _, t := range resp.Topics {
			for j, p := range t.Partitions {
				if offline(t.Topic, p.Partition) {
					t.Partitions[j].Default()
					t.Partitions[j].ErrorCode = kerr.LeaderNotAvailable.Code
				}
			}
		}
	case *kmsg.OffsetForLeaderEpochResponse:
		for _, t := range resp.Topics {
			for j, p := range t.Partitions {
				if offline(t.Topic, p.Partition) {
					t.Partitions[j].ErrorCode, t.Partitions[j].LeaderEpoch, t.Partitions[j].EndOffset = kerr.NotLeaderForPartition.Code, -1, -1
				}
			}
		}
	case *kmsg.FetchResponse:
		for _, t := range resp.Topics {
			if b := s.Backend(); t.Topic == "" && b != nil {
				found, _ := b.TopicByID(ctx, uuid.UUID(t.TopicID))
				t.Topic = found.Name
			}
			for j, p := range t.Partitions {
				if offline(t.Topic, p.Partition) {
					t.Partitions[j] = kmsg.NewFetchResponseTopicPartition()
					t.Partitions[j].Partition, t.Partitions[j].ErrorCode, t.Partitions[j].HighWatermark = p.Partition, kerr.NotLeaderForPartition.Code, -1
				}
			}
		}
	}
}

// denial takes a permission from migrate, which the ACL knows by its address.
type denial struct {
	kind      kmsg.ACLResourceType
	name      string
	operation kmsg.ACLOperation
}

// storeACLs replaces the side's ACLs. A power failure can undo that.
func (s *replicaSide) storeACLs() {
	if !s.up() || s.Config.Authorization.Authorizer != "acls" {
		return
	}
	deleted := ask[*kmsg.DeleteACLsResponse](s, 1, &kmsg.DeleteACLsRequest{Filters: []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}})
	require.Zero(s.t, deleted.Results[0].ErrorCode)
	var req kmsg.CreateACLsRequest
	for _, d := range s.denied {
		allow := kmsg.CreateACLsRequestCreation{
			ResourceType: d.kind, ResourceName: d.name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		deny := allow
		deny.Host, deny.Operation, deny.PermissionType = replicatorIP.String(), d.operation, kmsg.ACLPermissionTypeDeny
		req.Creations = append(req.Creations, allow, deny)
	}
	for _, result := range ask[*kmsg.CreateACLsResponse](s, 1, &req).Results {
		require.Zero(s.t, result.ErrorCode)
	}
}
