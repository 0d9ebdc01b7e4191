package cutover

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/replication/engine/act"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/provision"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// Promotion is what Promote has done.
type Promotion struct {
	Topics []PromotedTopic `json:"topics"`
	// Quotas counts those that were set.
	Quotas   int              `json:"quotas"`
	Findings []assess.Finding `json:"findings"`
	// LeftOut lists what the last run did not copy on purpose.
	LeftOut []string `json:"left_out,omitempty"`
}

// PromotedTopic says how recent the copy of a topic is.
type PromotedTopic struct {
	Name string `json:"name"`
	// Action is "promoted", "already promoted" or "failed".
	Action string `json:"action"`
	// Complete is a time at which the source had no record that the target lacks. It is zero if the copy never caught up.
	Complete time.Time `json:"complete_until,omitzero"`
	// Commits is when the source had the commits that the last run copied. It is zero if that is unknown.
	Commits time.Time `json:"commits_as_of,omitzero"`
	// CompleteInDoubt and CommitsInDoubt say that a run has stored Complete or Commits, but that the stored time cannot
	// be trusted. That field is then zero.
	CompleteInDoubt bool `json:"-"`
	CommitsInDoubt  bool `json:"-"`
	// LeftAlone are the groups whose commits were not copied, because they were active on the target.
	LeftAlone []string `json:"groups_left_alone,omitempty"`
	// Stale says that the target may have keys that the source had deleted.
	Stale bool `json:"stale"`
	// Deleted says that the source had deleted the topic, and perhaps recreated it. The commits may be ahead of its records.
	Deleted bool `json:"deleted_on_source"`
}

// ErrNotPromoted says that the findings of a Promotion include errors.
var ErrNotPromoted = errors.New("the promotion is incomplete; repeat it once the errors are resolved")

// disasterRetries is how long Promote retries one partition or group that it only reads.
const disasterRetries = 2 * time.Second

// promoter is one call of Promote.
type promoter struct {
	pair     *pair.Pair
	snapshot *observe.Snapshot
	findings assess.Findings
	result   Promotion
}

// Promote makes the selected mirrors ordinary topics, whatever they lack. It needs only the target, and ends any run.
//
// A gateway's replica ends for good if no topics are selected, which means all. It also ends once its last mirror of an
// existing source topic is promoted, unless that is a drill. The Promotion is nil if nothing was changed.
func Promote(ctx context.Context, p *pair.Pair, drill bool) (*Promotion, error) {
	all := len(p.Options.Selection.TopicPatterns)+len(p.Options.Selection.ExcludeTopics) == 0
	target, err := p.OpenTarget(ctx)
	if all && errors.Is(err, pair.ErrNotStarted) && isReplica(ctx, p) { // a replica that has never reached its source must be ended too
		p.Options.Offsets = pair.Same
		err = provision.Target{Pair: p}.CreateState(ctx)
	}
	if err != nil {
		return nil, err
	}
	if !p.SameOffsets() {
		return nil, errors.New("this migration translates offsets, so its topics are not mirrors; use finish")
	}
	observer := observe.New(p, disasterRetries)
	s, err := observer.TargetSnapshot(ctx, target, p.RunsScope())
	if err != nil {
		return nil, err
	}
	var names []string
	for _, t := range s.Topics {
		names = append(names, t.Name)
	}
	if patterns := pair.UnmatchedPatterns(p.Options.Selection.TopicPatterns, names); len(patterns) > 0 {
		return nil, fmt.Errorf("%q matches no topic of the migration", patterns[0])
	}
	if len(names) == 0 && !(all && isReplica(ctx, p)) {
		return nil, errors.New("no topic of the migration is selected")
	}
	undecided, err := observer.StoredUndecidedACLs(ctx, p.RunsScope())
	if err != nil {
		return nil, err
	}
	if err := assess.CheckDecided(undecided, p.Options); err != nil {
		return nil, fmt.Errorf("nothing is promoted; to fail over at once, repeat this command with --accept acls: %w", err)
	}
	previous, claim := p.State().Claim, p.State().Claim
	claim.Host, _ = os.Hostname()
	claim.ByFinishOrPromote, claim.SameOffsets = true, true
	if err := p.StateLog.Claim(ctx, claim); err != nil {
		return nil, err
	}
	if err := p.StateLog.Append(ctx, undecided.EntriesToAccept(p.State())...); err != nil {
		return nil, err
	}
	r := &promoter{pair: p, snapshot: s, result: Promotion{Topics: []PromotedTopic{}}}
	if len(names) == 0 {
		r.findings.Add(assess.Warning, assess.TopicsSubject, "the replica has copied none")
	}
	err = r.run(ctx, observer, previous, all, drill)
	if !all && !previous.ByGateway() && p.HasUnfinishedTopics(target) {
		r.findings.Add(assess.Warning, "run", "promote has ended any run that was going, so the other mirrors are not being copied; promote them, or start run --follow again")
	}
	slices.SortFunc(r.result.Topics, func(a, b PromotedTopic) int { return strings.Compare(a.Name, b.Name) })
	r.result.Findings = r.findings.Sorted()
	if err == nil && assess.HasErrors(r.result.Findings) {
		err = ErrNotPromoted
	}
	return &r.result, err
}

// run takes the steps after the claim, which has replaced previous. all says that every topic is selected.
func (r *promoter) run(ctx context.Context, observer *observe.Observer, previous state.Claim, all, drill bool) error {
	p := r.pair
	if all { // first, so that the gateway does not resume after an interrupted promotion
		if err := p.StateLog.StoreEnd(ctx); err != nil {
			return err
		}
	}
	drillNote := "" // removes the note of an earlier drill
	if drill {
		drillNote = "yes"
	}
	if err := p.StateLog.Append(ctx, p.State().EntriesToSetNote(state.NoTopic, state.DrillNote, drillNote)...); err != nil {
		return err
	}
	if err := observer.AddTargetOffsets(ctx, r.snapshot); err != nil {
		return err
	}
	if err := observer.AddUsage(ctx, r.snapshot); err != nil {
		return err
	}
	if err := r.promoteAll(ctx, assess.Assess(assess.Input{Snapshot: r.snapshot, Options: p.Options})); err != nil {
		return err
	}
	return conclude(ctx, p, previous, &r.findings)
}

// promoteAll promotes the snapshot's topics. It returns only an error that ends the command.
func (r *promoter) promoteAll(ctx context.Context, verdict *assess.Verdict) error {
	r.findings.Put(verdict.Findings...)
	r.result.LeftOut = verdict.Exclusions
	overrun, err := r.rewindToEnds(ctx)
	if err != nil {
		return err
	}
	// The promotion of a topic can wait for an unavailable partition, so the topics with such a partition come last.
	var first, last []int // indexes of topics
	for i, t := range r.snapshot.Topics {
		if slices.ContainsFunc(t.Partitions, func(p *observe.Partition) bool { return !p.TargetBounds.Known() }) {
			last = append(last, i)
		} else {
			first = append(first, i)
		}
	}
	for _, i := range slices.Concat(first, last) {
		t := r.snapshot.Topics[i]
		if err := r.promoteTopic(ctx, t, verdict.Topics[i], overrun[t.Name]); err != nil {
			return err
		}
	}
	return r.setLastQuotas(ctx)
}

// promoteTopic promotes one topic, and adds the outcome to the result. overrun says that a group's commit is still
// beyond the end of the mirror.
func (r *promoter) promoteTopic(ctx context.Context, t *observe.Topic, v assess.Topic, overrun bool) (err error) {
	out := PromotedTopic{
		Name: t.Name, Action: "promoted", Complete: v.RecordsAsOf, Commits: v.CommitsAsOf, Stale: v.Has(assess.Stale),
		Deleted: slices.Contains(r.snapshot.State.SourceSummary.DeletedTopics, t.Name),
	}
	if t.Stored != nil {
		out.CompleteInDoubt = out.Complete.IsZero() && t.Stored.RecordsAsOfMs > 0
		out.CommitsInDoubt = out.Commits.IsZero() && t.Stored.CommitStatus.AsOfMs > 0
		out.LeftAlone = t.Stored.CommitStatus.SwitchedGroups
	}
	if t.ActualMirrorSource.Absent() {
		out.Action = "already promoted"
	}
	switch {
	case !t.Target.Known():
		err = t.Target.Err
	case overrun: // after a promotion, new records would hide that from the next attempt
		err = errors.New("a group's offset is beyond its end")
	default:
		err = r.prepare(ctx, t, v)
		if err == nil {
			err = promote(ctx, r.pair, t)
		}
	}
	if err == nil {
		// A temporary failure is only a warning here, because any later command can find the ends too.
		err = noteEnds(ctx, r.pair, r.pair.Target.WithRetryLimit(disasterRetries), t)
		if cluster.IsTemporary(err) {
			r.findings.Add(assess.Warning, t.Name,
				"it is promoted, but it is unknown where its copied records end; repeat promote later: %v", err)
			err = nil
		}
	}
	if act.EndsRun(ctx, err) {
		return err
	} else if err != nil {
		out.Action = "failed"
		r.findings.Add(assess.Error, t.Name, "not promoted: %v", err)
	}
	r.result.Topics = append(r.result.Topics, out)
	return nil
}

// prepare raises a mirror's retention limits if they would delete records. If the target has lost copied records or
// commits, it also erases the stored times, which would claim that the copy is more recent than it is.
func (r *promoter) prepare(ctx context.Context, t *observe.Topic, v assess.Topic) error {
	if len(v.SafeRetention) > 0 {
		if err := (provision.Target{Pair: r.pair}).AlterTopic(ctx, t.Name, provision.Setting(v.SafeRetention)); err != nil {
			return fmt.Errorf("its retention cannot be raised: %w", err)
		}
	}
	for name, value := range v.SafeRetention {
		r.findings.Add(assess.Warning, t.Name, "%s is raised from %s to %s, so that no record is deleted that the source would have kept; "+
			"lower it once the groups have caught up", name, t.SourceConfigs.Value.Effective[name], value)
	}
	var entries []state.Entry
	if v.Has(assess.LostOnTarget) && v.RecordsAsOf.IsZero() {
		entries = append(entries, &state.RecordsAsOf{Topic: t.Name})
	}
	if v.Has(assess.LostOnTarget) && v.CommitsAsOf.IsZero() {
		entries = append(entries, &state.CommitStatus{Topic: t.Name, SwitchedGroups: t.Stored.CommitStatus.SwitchedGroups})
	}
	return r.pair.StateLog.Append(ctx, entries...)
}

// promote makes a mirror an ordinary topic. When it returns, no run can change the topic any more.
func promote(ctx context.Context, p *pair.Pair, t *observe.Topic) error {
	return provision.Target{Pair: p}.AlterTopic(ctx, t.Name, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: mirror.SourceConfig}})
}

// noteEnds stores where the copied records of a promoted topic end.
func noteEnds(ctx context.Context, p *pair.Pair, target *cluster.Cluster, t *observe.Topic) error {
	if t.Stored == nil || t.Stored.Finished {
		return nil
	}
	ends, err := target.ImportedEnds(ctx, t.Target.Value)
	if err != nil {
		return err
	}
	return p.RecordPromotion(ctx, t.Name, ends)
}

// rewindToEnds moves each commit that lies beyond the end of a mirror back to that end. Otherwise its group would skip
// the first new records. No run copies such a commit, but the target can lose records in a power failure, and a
// consumer can bring its position from the source. It returns the topics in which such a commit remains.
func (r *promoter) rewindToEnds(ctx context.Context) (overrun map[string]bool, _ error) {
	overrun = map[string]bool{}
	for _, g := range r.snapshot.Groups {
		beyond, mirrors := kadm.Offsets{}, map[string]cluster.Mirror{}
		for _, o := range g.Offsets {
			p := r.snapshot.Partition(o.Partition)
			isMirror := p != nil && p.Topic.ActualMirrorSource.Present()
			if !isMirror || !p.TargetBounds.Present() || o.Target.At <= p.TargetBounds.Value.End {
				continue
			}
			end := p.TargetBounds.Value.End
			r.findings.Add(assess.Warning, g.Subject(), "its offset %d was beyond the end of %s, which is %d", o.Target.At, p.Name, end)
			o.Target.At = end
			beyond.Add(o.Target)
			mirrors[p.Name.Topic] = cluster.Mirror{ID: p.Topic.Target.Value.ID, MirrorSource: p.Topic.MirrorSource}
		}
		if len(beyond) == 0 {
			continue
		}
		err := r.pair.Target.Retry(ctx, func() error { return r.pair.Target.CommitToMirrors(ctx, g.Name, beyond, mirrors) })
		if cluster.IsFatal(ctx, err) {
			return nil, err
		}
		if err != nil {
			r.findings.Add(assess.Error, g.Subject(), "its offsets cannot be moved back; stop its consumers: %v", err)
			for name := range beyond {
				overrun[name] = true
			}
		}
	}
	return overrun, nil
}

// setLastQuotas sets the quotas that the runs have left out because they could throttle the copy. It waits until every
// topic is promoted, and then clears the stored list, so that a repeated promote does not set them again.
func (r *promoter) setLastQuotas(ctx context.Context) (err error) {
	source := r.pair.State().SourceSummary
	if len(source.MissingQuotas) == 0 || r.pair.Options.SkipQuotas {
		return nil
	}
	if r.pair.HasUnfinishedTopics(r.snapshot.TargetMetadata) {
		r.findings.Add(assess.Warning, assess.QuotaSubject, "%d could throttle a run, so they are set once every topic is promoted", len(source.MissingQuotas))
		return nil
	}
	r.result.Quotas, err = provision.Target{Pair: r.pair}.AlterQuotas(ctx, r.pair.Target.Admin.AlterClientQuotas, source.QuotaChanges(), &r.findings)
	if err != nil || r.findings.HasError(assess.QuotaSubject) {
		return err
	}
	source.MissingQuotas = nil
	return r.pair.StateLog.Append(ctx, &source)
}
