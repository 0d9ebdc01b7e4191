package scaleout_test

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
)

// directory names one gateway as the controller. Partition i has the leader i.
type directory struct {
	scaleout.Roles
	controller atomic.Int32
	addresses  map[int32]string
}

func (d *directory) Membership() backend.Membership {
	return backend.Membership{Controller: d.controller.Load()}
}
func (d *directory) Leader(p backend.Partition) backend.Leader { return backend.Leader{ID: p.Index} }
func (d *directory) PeerAddress(node int32) string             { return d.addresses[node] }

const name peer.Method[peer.Empty, string] = "test.Name"

func TestOnlyAttemptsWithoutAnEffectAreRepeated(t *testing.T) {
	for err, repeated := range map[error]bool{
		backend.ErrNotLeader: true, backend.ErrNotController: true, peer.ErrNotSent: true,
		peer.ErrNoResponse: false, backend.ErrUnavailable: false, context.Canceled: false,
		errors.Join(backend.ErrNotLeader, backend.ErrOutcomeUnknown): false,
	} {
		synctest.Test(t, func(t *testing.T) {
			attempts := 0
			require.Equal(t, err, scaleout.Router{Wait: time.Second}.Retry(t.Context(), func() error { attempts++; return err }))
			require.Equal(t, repeated, attempts > 1, "%v", err)
		})
	}
}

func TestCallFollowsTheController(t *testing.T) {
	former, next := peertest.Start(t), peertest.Start(t)
	d := &directory{addresses: map[int32]string{0: former.Address(), 1: next.Address()}}
	name.Handle(former, func(context.Context, peer.Empty) (string, error) {
		d.controller.Store(1)
		return "", backend.ErrNotController
	})
	name.Handle(next, func(context.Context, peer.Empty) (string, error) { return "next", nil })
	r := scaleout.Router{Roles: d, Peers: peertest.Start(t), Timeout: time.Hour, Wait: time.Hour}
	got, err := scaleout.ToController(t.Context(), r, name, peer.Empty{})
	require.NoError(t, err)
	require.Equal(t, "next", got)
}

func TestTimeoutLeavesTheOutcomeUnknown(t *testing.T) {
	self := peertest.Start(t)
	name.Handle(self, func(ctx context.Context, _ peer.Empty) (string, error) {
		<-ctx.Done()
		return "", ctx.Err()
	})
	r := scaleout.Router{Roles: &directory{addresses: map[int32]string{0: self.Address()}}, Peers: self, Timeout: time.Millisecond, Wait: time.Hour}
	_, err := scaleout.ToLeader(t.Context(), r, backend.Partition{}, name, peer.Empty{})
	require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
	require.ErrorIs(t, scaleout.ReadOnly(err), backend.ErrUnavailable)
	require.NotErrorIs(t, scaleout.ReadOnly(err), backend.ErrOutcomeUnknown)
}

func TestCallersTimeoutNamesThePeer(t *testing.T) {
	ctx, cancel := context.WithTimeout(t.Context(), 0)
	defer cancel()
	err := scaleout.Interrupted(ctx, 2, peer.ErrNoResponse)
	require.ErrorIs(t, err, context.DeadlineExceeded)
	require.EqualError(t, err, "call to gateway 2: context deadline exceeded")
}

func TestScatterKeepsTheOrderOfAPartition(t *testing.T) {
	type item struct {
		partition int32
		refusals  int
	}
	items := []*item{{0, 1}, {1, 1}, {0, 0}, {1, 1}, {0, 1}}
	var mu sync.Mutex
	var calls []string
	errs := scaleout.Scatter[*item, error]{
		Partition: func(i *item) backend.Partition { return backend.Partition{Index: i.partition} },
		Err:       func(err error) error { return err },
		Attempt: func(node int32, items []*item) []error {
			mu.Lock()
			defer mu.Unlock()
			calls = append(calls, fmt.Sprint(len(items), " to ", node))
			errs := make([]error, len(items))
			for at, i := range items {
				if i.refusals--; i.refusals >= 0 {
					errs[at] = backend.ErrNotLeader
				}
			}
			return errs
		},
	}.ToLeaders(t.Context(), scaleout.Router{Roles: &directory{}, Wait: time.Hour}, items)
	require.Equal(t, []error{backend.ErrNotLeader, nil, nil, nil, nil}, errs, "the third has overtaken the first")
	require.ElementsMatch(t, []string{"3 to 0", "2 to 1", "1 to 0", "2 to 1"}, calls)
}
