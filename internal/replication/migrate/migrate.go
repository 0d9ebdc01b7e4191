package migrate

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/cutover"
	"github.com/iggykafka/gateway/internal/replication/engine/act"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/migrate/plan"
	"github.com/iggykafka/gateway/internal/replication/migrate/salvage"
	"github.com/iggykafka/gateway/internal/replication/migrate/verify"
)

// The types and values that the operations take and return.
type (
	Options       = pair.Options
	Replica       = pair.Gateway
	Selection     = pair.Selection
	Offsets       = pair.Offsets
	Finding       = assess.Finding
	Progress      = monitor.Progress
	Summary       = act.Summary
	Plan          = plan.Plan
	PlannedGroup  = plan.PlannedGroup
	Verification  = verify.Verification
	VerifiedTopic = verify.VerifiedTopic
	Promotion     = cutover.Promotion
	PromotedTopic = cutover.PromotedTopic
)

// The modes, the steps of a cut-over, and the default state topic.
const (
	Same, Translated                         = pair.Same, pair.Translated
	StepConsumers, StepFinish, StepProducers = assess.StepConsumers, assess.StepFinish, assess.StepProducers
	DefaultStateTopic                        = pair.DefaultStateTopic
)

// The errors with which an operation says that it could not start, or that its result has problems.
var (
	ErrNotStarted  = pair.ErrNotStarted
	ErrIncomplete  = act.ErrIncomplete
	ErrDifferent   = verify.ErrDifferent
	ErrNotPromoted = cutover.ErrNotPromoted
)

// HasErrors reports whether any finding is an error.
func HasErrors(all []Finding) bool { return assess.HasErrors(all) }

// Migration is a source and a target. It runs one operation.
type Migration struct{ pair *pair.Pair }

// New returns a Migration that connects as the clients do. Translate, Promote, Adopt, Accept and Discard need no source.
func New(source, target *kgo.Client, o Options) (*Migration, error) {
	p, err := pair.New(source, target, o)
	if err != nil {
		return nil, err
	}
	return &Migration{p}, nil
}

// Close closes the connections.
func (m *Migration) Close() { m.pair.Close() }

// RunOptions apply to Run and Finish. [act.Options] and [cutover.Options] describe them.
type RunOptions struct {
	Follow      bool
	Rate        int64
	CompareRate int64
	Interval    time.Duration
	Progress    *Progress
	Found       func(Finding)
	Resolved    func(message string)

	Observe  time.Duration
	Wait     bool
	MaxQuiet time.Duration
}

func (o RunOptions) run() act.Options {
	purpose := assess.CopyOnce
	if o.Follow {
		purpose = assess.Follow
	}
	return act.Options{
		Purpose: purpose, Rate: o.Rate, CompareRate: o.CompareRate, Interval: o.Interval,
		Progress: o.Progress, OnFinding: o.Found, OnResolved: o.Resolved,
	}
}

// Plan calls [plan.Make].
func (m *Migration) Plan(ctx context.Context, scanAll bool) (*Plan, error) {
	return plan.Make(ctx, m.pair, scanAll)
}

// Run calls [act.Copy].
func (m *Migration) Run(ctx context.Context, o RunOptions) (*Summary, error) {
	return act.Copy(ctx, m.pair, o.run())
}

// Verify calls [verify.Verify].
func (m *Migration) Verify(ctx context.Context, compared *atomic.Int64) (*Verification, error) {
	return verify.Verify(ctx, m.pair, compared)
}

// Finish calls [cutover.Finish].
func (m *Migration) Finish(ctx context.Context, o RunOptions) (*Summary, error) {
	return cutover.Finish(ctx, m.pair, cutover.Options{Options: o.run(), Observe: o.Observe, Wait: o.Wait, MaxQuiet: o.MaxQuiet})
}

// Promote calls [cutover.Promote].
func (m *Migration) Promote(ctx context.Context) (*Promotion, error) {
	return cutover.Promote(ctx, m.pair, false)
}

// Drill is Promote for a drill, after which a mirroring run goes on even if no mirror is left.
func (m *Migration) Drill(ctx context.Context) (*Promotion, error) {
	return cutover.Promote(ctx, m.pair, true)
}

// Accept calls [cutover.Accept].
func (m *Migration) Accept(ctx context.Context) (string, error) { return cutover.Accept(ctx, m.pair) }

// Adopt calls [cutover.Adopt].
func (m *Migration) Adopt(ctx context.Context, users []string) ([]string, error) {
	return cutover.Adopt(ctx, m.pair, users)
}

// Discard calls [cutover.Discard].
func (m *Migration) Discard(ctx context.Context, topics []string) ([]string, error) {
	return cutover.Discard(ctx, m.pair, topics)
}

// Save calls [salvage.Save].
func (m *Migration) Save(ctx context.Context, write salvage.Writer) (*salvage.Result, error) {
	return salvage.Save(ctx, m.pair, write)
}

// HasReplica reports whether the target is known to have a migration with the same offsets. It needs only the target.
func (m *Migration) HasReplica(ctx context.Context) bool {
	_, err := m.pair.OpenTarget(ctx)
	return err == nil && m.pair.SameOffsets()
}
