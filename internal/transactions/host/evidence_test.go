package host_test

import (
	"context"
	"errors"
	"fmt"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/internal/transactions/host"
)

// logEnd is where all partitions end. A negative one is unknown.
type logEnd int64

func (end logEnd) hadRecords(_ context.Context, _ transaction.Partition, from int64) (bool, error) {
	if end < 0 {
		return false, errors.New("unavailable")
	}
	return from < int64(end), nil
}

// pool hands out producers from before a restart in turn. It is also the host.Inputs.
type pool struct {
	*fixture
	idle   []transaction.OffsetsRequest
	end    atomic.Int64
	notify func(group string)
}

func (p *pool) OnUnknownMember(notify func(string)) { p.notify = notify }

func (p *pool) GroupsSurvived(context.Context) bool { return false }

func (p *pool) Snapshot(context.Context) func(context.Context, transaction.Partition, int64) (bool, error) {
	return logEnd(p.end.Load()).hadRecords
}

// loseMember lets a consumer learn of the restart when the partitions have grown to end.
func (p *pool) loseMember(group string, end int64) {
	p.end.Store(end)
	p.notify(group)
	p.wait(time.Second)
}

// restartWithPool restarts the host when the group has committed offset 10.
func (f *fixture) restartWithPool(end logEnd) *pool {
	p := &pool{fixture: f}
	for i := range 12 {
		p.idle = append(p.idle, transaction.OffsetsRequest{ID: fmt.Sprint(i), Producer: f.mustInit(fmt.Sprint(i))})
	}
	f.commitOutside(10)
	f.wait(time.Second)
	require.NoError(f, f.host.Stop(f.Context()))
	f.host = host.New(f.cfg, f.store, zap.NewNop())
	p.end.Store(int64(end))
	f.host.UseInputs(p)
	require.NoError(f, f.host.Start(f.Context()))
	f.Cleanup(func() { require.NoError(f, f.host.Stop(context.Background())) })
	return p
}

// begin opens a transaction. finish sends a member's offset, and reports whether it could commit.
func (p *pool) begin() (finish func(member string, offset int64) bool) {
	taken := p.idle[0]
	p.idle = p.idle[1:]
	p.ok(p.host.Add(p.Context(), transaction.AddRequest{ID: taken.ID, Producer: taken.Producer, Groups: []string{group}}))
	p.wait(time.Millisecond)
	return func(member string, offset int64) bool {
		r := p.offsets(offset)
		r.ID, r.Producer = taken.ID, taken.Producer
		r.VolatileGroup = true
		r.MemberID, r.SelfAssigned = member, member == ""
		r.CheckMember = func(context.Context) transaction.Code {
			if member == "forgotten" {
				return transaction.UnknownMemberID
			}
			return transaction.None
		}
		accepted := p.host.CommitOffsets(p.Context(), r) == transaction.None
		_, code := p.host.End(p.Context(), transaction.EndRequest{ID: r.ID, Producer: r.Producer, Commit: accepted})
		p.ok(code)
		p.idle = append(p.idle, taken)
		return accepted
	}
}

// refusals lets a member use each producer twice.
func (p *pool) refusals(member string) (n int) {
	for range 2 * len(p.idle) {
		if !p.begin()(member, p.committed()+1) {
			n++
		}
	}
	return n
}

func TestPoolIsRefusedOnceForEachConsumerAndOnlyOnEvidence(t *testing.T) {
	for end, want := range map[logEnd]int{10: 0, 11: 1, 1000: 1, -1: 1} {
		run(t, func(f *fixture) {
			p := f.restartWithPool(end)
			for _, member := range []string{"a", "b", ""} {
				require.Equal(f, want, p.refusals(member), "member %q, log end %d", member, end)
			}
		})
	}
}

func TestPoolThatWasIdleForLongIsNotRefused(t *testing.T) {
	run(t, func(f *fixture) {
		p := f.restartWithPool(20)
		f.wait(f.cfg.MaxTimeout)
		require.Zero(f, p.refusals("a")+p.refusals("b"))
	})
}

func TestAbortDoesNotClearAConsumersOtherOpenTransactions(t *testing.T) {
	run(t, func(f *fixture) {
		p := f.restartWithPool(20)
		first, second := p.begin(), p.begin()
		require.False(f, first("a", 15))
		require.False(f, second("a", 20))
		require.Zero(f, p.refusals("a"))
	})
}

func TestMemberThatRejoinsUnderANewIDAbortsOnce(t *testing.T) {
	run(t, func(f *fixture) {
		p := f.restartWithPool(20)
		p.idle = p.idle[:1]
		require.False(f, p.begin()("forgotten", 20))
		require.Zero(f, p.refusals("a"))
		require.Equal(f, 1, p.refusals("b"), "the abort clears only one member")
	})
}

func TestTwoConsumersOfNewRecords(t *testing.T) {
	run(t, func(f *fixture) {
		p := f.restartWithPool(10)
		slow := p.begin()
		require.True(f, p.begin()("a", 15))
		require.False(f, slow("b", 20), "it began before the other's commit")
		require.False(f, p.begin()("c", 15), "its records are committed")
		require.True(f, p.begin()("c", 15), "it has rewound")
	})
}

func TestRecordsAreOldUntilTheConsumerLearnsOfTheRestart(t *testing.T) {
	for end, want := range map[int64]int{10: 0, 11: 1} {
		run(t, func(f *fixture) {
			p := f.restartWithPool(10)
			require.False(f, p.begin()("forgotten", 10))
			p.idle = p.idle[:3] // without the producer that has aborted
			p.loseMember(group, end)
			p.loseMember("another group", 20)
			require.Equal(f, want, p.refusals("a"), "log end %d", end)
			p.loseMember(group, 30)
			require.Zero(f, p.refusals("a"), "that was another consumer")
			require.Equal(f, 1, p.refusals("b"))
		})
	}
}

func TestTransactionThatSpansALostMembershipIsRefused(t *testing.T) {
	run(t, func(f *fixture) {
		p := f.restartWithPool(10)
		finish := p.begin()
		p.loseMember(group, 10)
		require.False(f, finish("a", 11))
		require.Zero(f, p.refusals("a"))
	})
}

func TestLossWithoutASnapshotCostsOneRefusal(t *testing.T) {
	run(t, func(f *fixture) {
		p := f.restartWithPool(10)
		for range 40 {
			p.loseMember(group, 10)
		}
		require.Equal(f, 1, p.refusals("a"))
	})
}
