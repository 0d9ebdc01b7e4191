package coordinatortest

import (
	"context"
	"testing"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/memory"
	"github.com/iggykafka/gateway/core/lists"
)

// Fake is a scripted [coordinator.Coordinator]: each method calls its function field, such as JoinFunc for Join.
// If that is nil, the method calls Real. To run an application against a Fake, get one from [OverMemory], and set only
// the functions that the test is about.
//
// Without Real, as in the zero Fake, a nil function behaves like a coordinator that has no groups and accepts none:
//
//   - Join, Sync, Heartbeat, Leave and CheckCommit: NotCoordinator. The result of Join names
//     the member id of the request.
//   - Describe: every distinct id is Dead, in order of first appearance. The [coordinator.DescribeBudget],
//     which is the size budget for the response, is ignored.
//   - Remove: GroupIDNotFound.
//   - List, History and Count: an empty result.
//
// With gatewaytest.Coordinator, such a call leaves a line in the test's log; see [Fake.LogTo].
//
// The functions run on the callers' goroutines, without a lock. Set them before the Fake is shared.
type Fake struct {
	// Real serves the calls whose function is nil, and a function may call it too. It also serves all consumer
	// groups (KIP-848), share groups and streams groups, whose heartbeats pass through no function. It may be nil.
	Real coordinator.Coordinator

	JoinFunc        func(context.Context, coordinator.JoinRequest) coordinator.JoinResult
	SyncFunc        func(context.Context, coordinator.SyncRequest) coordinator.SyncResult
	HeartbeatFunc   func(context.Context, coordinator.HeartbeatRequest) coordinator.Code
	LeaveFunc       func(context.Context, string, []coordinator.Identity) (coordinator.Code, []coordinator.Code)
	CheckCommitFunc func(context.Context, coordinator.HeartbeatRequest) coordinator.Code
	DescribeFunc    func(context.Context, []string, coordinator.DescribeBudget) ([]coordinator.Description, error)
	ListFunc        func(context.Context, coordinator.Filter) []coordinator.Listing
	RemoveFunc      func(context.Context, string) coordinator.Code
	HistoryFunc     func(context.Context, string) []coordinator.Rebalance
	CountFunc       func() coordinator.Counts

	unset unsetLog
}

var _ coordinator.Coordinator = (*Fake)(nil)

// OverMemory returns a Fake whose Real is a new memory coordinator. That has the default configuration, but no initial
// rebalance delay.
func OverMemory() *Fake {
	cfg := coordinator.DefaultConfig()
	cfg.InitialRebalanceDelay = 0
	return &Fake{Real: memory.New(cfg)}
}

// Unwrap lets [coordinator.As] find the optional interfaces of Real.
func (f *Fake) Unwrap() coordinator.Coordinator { return f.Real }

// LogTo writes a line to t's log when a call finds neither its function nor Real, once for each function.
func (f *Fake) LogTo(t testing.TB) { f.unset.add(t) }

// Join calls JoinFunc.
func (f *Fake) Join(ctx context.Context, r coordinator.JoinRequest) coordinator.JoinResult {
	switch {
	case f.JoinFunc != nil:
		return f.JoinFunc(ctx, r)
	case f.Real != nil:
		return f.Real.Join(ctx, r)
	}
	f.unset.called("JoinFunc")
	return coordinator.JoinResult{Code: coordinator.NotCoordinator, MemberID: r.MemberID}
}

// Sync calls SyncFunc.
func (f *Fake) Sync(ctx context.Context, r coordinator.SyncRequest) coordinator.SyncResult {
	switch {
	case f.SyncFunc != nil:
		return f.SyncFunc(ctx, r)
	case f.Real != nil:
		return f.Real.Sync(ctx, r)
	}
	f.unset.called("SyncFunc")
	return coordinator.SyncResult{Code: coordinator.NotCoordinator}
}

// Heartbeat calls HeartbeatFunc.
func (f *Fake) Heartbeat(ctx context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
	switch {
	case f.HeartbeatFunc != nil:
		return f.HeartbeatFunc(ctx, r)
	case f.Real != nil:
		return f.Real.Heartbeat(ctx, r)
	}
	f.unset.called("HeartbeatFunc")
	return coordinator.NotCoordinator
}

// Leave calls LeaveFunc.
func (f *Fake) Leave(ctx context.Context, group string, identities []coordinator.Identity) (coordinator.Code, []coordinator.Code) {
	switch {
	case f.LeaveFunc != nil:
		return f.LeaveFunc(ctx, group, identities)
	case f.Real != nil:
		return f.Real.Leave(ctx, group, identities)
	}
	f.unset.called("LeaveFunc")
	return coordinator.NotCoordinator, nil
}

// CheckCommit calls CheckCommitFunc.
func (f *Fake) CheckCommit(ctx context.Context, r coordinator.HeartbeatRequest) coordinator.Code {
	switch {
	case f.CheckCommitFunc != nil:
		return f.CheckCommitFunc(ctx, r)
	case f.Real != nil:
		return f.Real.CheckCommit(ctx, r)
	}
	f.unset.called("CheckCommitFunc")
	return coordinator.NotCoordinator
}

// Describe calls DescribeFunc.
func (f *Fake) Describe(ctx context.Context, ids []string, budget coordinator.DescribeBudget) ([]coordinator.Description, error) {
	switch {
	case f.DescribeFunc != nil:
		return f.DescribeFunc(ctx, ids, budget)
	case f.Real != nil:
		return f.Real.Describe(ctx, ids, budget)
	}
	f.unset.called("DescribeFunc")
	return allDead(ids), nil
}

// List calls ListFunc.
func (f *Fake) List(ctx context.Context, filter coordinator.Filter) []coordinator.Listing {
	switch {
	case f.ListFunc != nil:
		return f.ListFunc(ctx, filter)
	case f.Real != nil:
		return f.Real.List(ctx, filter)
	}
	f.unset.called("ListFunc")
	return nil
}

// Remove calls RemoveFunc.
func (f *Fake) Remove(ctx context.Context, group string) coordinator.Code {
	switch {
	case f.RemoveFunc != nil:
		return f.RemoveFunc(ctx, group)
	case f.Real != nil:
		return f.Real.Remove(ctx, group)
	}
	f.unset.called("RemoveFunc")
	return coordinator.GroupIDNotFound
}

// History calls HistoryFunc.
func (f *Fake) History(ctx context.Context, group string) []coordinator.Rebalance {
	switch {
	case f.HistoryFunc != nil:
		return f.HistoryFunc(ctx, group)
	case f.Real != nil:
		return f.Real.History(ctx, group)
	}
	f.unset.called("HistoryFunc")
	return nil
}

// Count calls CountFunc.
func (f *Fake) Count() coordinator.Counts {
	switch {
	case f.CountFunc != nil:
		return f.CountFunc()
	case f.Real != nil:
		return f.Real.Count()
	}
	f.unset.called("CountFunc")
	return coordinator.Counts{}
}

func allDead(ids []string) []coordinator.Description {
	return lists.Map(lists.Distinct(ids), func(id string) coordinator.Description {
		return coordinator.Description{Group: id, State: coordinator.Dead}
	})
}
