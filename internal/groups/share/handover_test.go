package share

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

// memberRoles are those of a gateway that calls no other.
type memberRoles struct {
	scaleout.Roles
	view    *backendtest.Gateways
	release func(context.Context, []backend.Partition)
}

func (r *memberRoles) Membership() backend.Membership            { return r.view.Membership() }
func (r *memberRoles) Leader(p backend.Partition) backend.Leader { return r.view.Leader(p) }
func (*memberRoles) Sync(context.Context) error                  { return nil }
func (*memberRoles) OnEntries(string, func())                    {}
func (r *memberRoles) OnRelease(release func(context.Context, []backend.Partition)) {
	r.release = release
}

func TestFormerLeaderHoldsNothingInMemory(t *testing.T) {
	for name, lose := range map[string]func(*fixture, *memberRoles){
		"moved": func(f *fixture, r *memberRoles) {
			r.view.SetLeader(f.jobs, backend.Leader{ID: backend.NoGateway})
			r.release(f.t.Context(), []backend.Partition{f.jobs})
		},
		"deleted": func(f *fixture, _ *memberRoles) {
			require.NoError(f.t, f.store.DeleteTopic(f.t.Context(), f.jobs.Topic))
			f.dropDeletedTopics(f.t.Context())
		},
	} {
		t.Run(name, func(t *testing.T) {
			f, view := newFixture(t, nil), backendtest.NewGateways(1, backend.Gateway{ID: 0}, backend.Gateway{ID: 1})
			view.SetLeader(f.jobs, backend.Leader{ID: 1})
			r := &memberRoles{view: view}
			f.deps.Roles, f.deps.Peers = r, peertest.Start(t)
			f.restart()
			f.produce("a")
			f.acquires("[{{0 0} 1}]")
			require.Equal(t, []string{member.Group}, f.partitions.groupNames())

			lose(f, r)
			require.Empty(t, f.partitions.groupNames())
		})
	}
}
