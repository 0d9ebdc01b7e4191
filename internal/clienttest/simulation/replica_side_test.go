//go:build synctests

package simulation

import (
	"context"
	"net/netip"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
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
	// stores are those of the latest process.
	stores   atomic.Pointer[settingStores]
	settings settingHistory
	// runIP is the address from which the side gets the run's requests.
	runIP netip.Addr
	trap  *atomic.Pointer[requestTrap]
	// losses counts its power failures and restores. fullUntil is when it has noticed that its disk has space again.
	losses    int
	fullUntil time.Time
	// unseen says that it was killed after writes that its history will show only when it has started again.
	unseen bool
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
	s := &replicaSide{Gateway: g, t: t, name: name, history: sideHistory{}, runIP: replicatorIP, trap: trap, offline: map[place]bool{}}
	g.Modules = append(g.Modules, plugin.New("faults", plugin.Concurrent, plugin.ShareGroups, plugin.AroundAll(s.handle)))
	g.Modules = append(g.Modules, fx.Invoke(func(stores settingStores) { s.stores.Store(&stores) }))
	g.Config.Mirror.ExemptPlugins = []string{"faults"}
	return s
}

func (s *replicaSide) up() bool { return s.Backend() != nil }

func (s *replicaSide) writable() bool { return s.up() && time.Now().After(s.fullUntil) }

func (s *replicaSide) observe() {
	if b := s.Backend(); b != nil {
		require.NoError(s.t, s.history.observe(s.t.Context(), b), "reading the %s", s.name)
		settings, err := s.stores.Load().read(s.t.Context(), b)
		require.NoError(s.t, err, "reading the settings of the %s", s.name)
		s.settings.update(settings)
		s.unseen = false
	}
}

func (s *replicaSide) handle(ctx context.Context, call handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	if call.Host != "/"+replicatorIP.String() && call.Host != "/"+s.runIP.String() {
		return next(ctx)
	}
	s.pass("before", req)
	resp, err := next(ctx)
	if key := kmsg.Key(req.Key()); key == kmsg.CreateACLs || key == kmsg.DeleteACLs {
		s.requireNoIntruder(ctx)
	}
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

// storeACLs replaces the source's ACLs against migrate. A power failure can undo that.
func (s *replicaSide) storeACLs() {
	if !s.up() || s.name != "source" {
		return
	}
	filters := []security.ACLFilter{aclsOf(kmsg.ACLResourceTypeTopic, nil), aclsOf(kmsg.ACLResourceTypeGroup, nil), aclsOf(kmsg.ACLResourceTypeCluster, nil)}
	for i := range filters {
		filters[i].Principal = new("User:*")
	}
	for _, deleted := range s.stores.Load().ACLs.DeleteACLs(s.t.Context(), filters) {
		require.NoError(s.t, deleted.Err)
	}
	var req kmsg.CreateACLsRequest
	for _, d := range s.denied {
		allow := kmsg.CreateACLsRequestCreation{
			ResourceType: d.kind, ResourceName: d.name, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: "User:*", Host: "*", Operation: kmsg.ACLOperationAll, PermissionType: kmsg.ACLPermissionTypeAllow,
		}
		deny := allow
		deny.Host, deny.Operation, deny.PermissionType = replicatorIP.String(), d.operation, kmsg.ACLPermissionTypeDeny
		denyRun := deny
		denyRun.Host = s.runIP.String()
		req.Creations = append(req.Creations, allow, deny, denyRun)
	}
	for _, result := range ask[*kmsg.CreateACLsResponse](s, 1, &req).Results {
		require.Zero(s.t, result.ErrorCode)
	}
}
