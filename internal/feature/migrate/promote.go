package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/common/mirror"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// Promotion is what Promote has done.
type Promotion struct {
	Topics []PromotedTopic `json:"topics"`
	// Quotas counts those that were set.
	Quotas   int       `json:"quotas"`
	Findings []Finding `json:"findings"`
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
	// LeftAlone are the groups whose commits were not copied, because they were active on the target.
	LeftAlone []string `json:"groups_left_alone,omitempty"`
	// Stale says that the target may have keys that the source had deleted.
	Stale bool `json:"stale"`
	// Deleted says that the source no longer had the topic.
	Deleted bool `json:"deleted_on_source"`
}

// ErrNotPromoted says that the findings of a Promotion include errors.
var ErrNotPromoted = errors.New("the promotion is incomplete; repeat it once the errors are resolved")

// Promote makes the selected mirrors ordinary topics, whatever they lack. It needs only the target,
// and ends any run. The promotion is nil if nothing was changed.
func (m *Migration) Promote(ctx context.Context) (*Promotion, error) {
	target, err := m.openTarget(ctx)
	if err != nil {
		return nil, err
	}
	if !m.same() {
		return nil, errors.New("this migration translates offsets, so its topics are not mirrors; use finish")
	}
	mirrors, err := m.mirrorsOn(ctx, target)
	if err != nil {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(mirrors))
	if patterns := unmatched(m.options.Selection.Topics, names); len(patterns) > 0 {
		return nil, fmt.Errorf("%q matches no topic of the migration", patterns[0])
	}
	if len(names) == 0 {
		return nil, errors.New("no topic of the migration is selected")
	}
	claim := m.state().Claim
	claim.Host, _ = os.Hostname()
	claim.Finishing = true
	if err := m.log.Claim(ctx, claim); err != nil {
		return nil, err
	}
	var f findings
	result := &Promotion{Topics: []PromotedTopic{}}
	err = m.promoteAll(ctx, target, mirrors, result, &f)
	if result.Findings = f.sorted(); err == nil && HasErrors(result.Findings) {
		err = ErrNotPromoted
	}
	return result, err
}

// mirrorsOn returns the selected topics of the migration. The Source of one that was promoted is empty.
func (m *Migration) mirrorsOn(ctx context.Context, target cluster.Metadata) (map[string]cluster.Mirror, error) {
	scope, claim := m.runsScope(), m.state().Claim
	names := slices.DeleteFunc(slices.Collect(maps.Keys(target.Topics)), func(name string) bool { return !scope.topic(target.Topics[name]) })
	described, err := describeTopics(ctx, m.target, names, mirror.SourceConfig)
	mirrors := map[string]cluster.Mirror{}
	for name, d := range described {
		found := cluster.Mirror{ID: target.Topics[name].ID, Source: d.configs[mirror.SourceConfig]}
		// A run may have been killed between the creation of a mirror and its entry in the state.
		if m.copyOf(target.Topics[name]) == nil && !strings.HasPrefix(found.Source, claim.Source+"/") {
			continue
		}
		if mirrors[name] = found; d.err != nil {
			return nil, fmt.Errorf("the configs of %s cannot be read: %w", name, d.err)
		}
	}
	return mirrors, err
}

func (m *Migration) promoteAll(ctx context.Context, target cluster.Metadata, mirrors map[string]cluster.Mirror, result *Promotion, f *findings) error {
	overrun, err := m.rewindToEnds(ctx, target, mirrors, f)
	if err != nil {
		return err
	}
	source := m.state().Source
	for _, name := range slices.Sorted(maps.Keys(mirrors)) {
		t := PromotedTopic{Name: name, Action: "promoted", Deleted: slices.Contains(source.DeletedTopics, name)}
		if mirrors[name].Source == "" {
			t.Action = "already promoted"
		}
		if slices.Contains(overrun, name) { // new records would hide that from the next attempt
			t.Action = "failed"
			f.add(Error, name, "not promoted: a group's offset is beyond its end")
		} else if err := m.promote(ctx, target.Topics[name]); fatal(ctx, err) || errors.Is(err, state.ErrSuperseded) {
			return err
		} else if err != nil {
			t.Action = "failed"
			f.add(Error, name, "%v", err)
		}
		if copied := m.copyOf(target.Topics[name]); copied != nil {
			t.describe(copied, f)
		}
		result.Topics = append(result.Topics, t)
	}
	reportExtraACLs(source.DeletedACLs, f)
	for subject, p := range m.state().Problems {
		if !p.Temporary {
			f.add(Warning, subject, "%s", reported(p))
		}
	}
	return m.setLastQuotas(ctx, target, result, f)
}

func (t *PromotedTopic) describe(copied *state.Topic, f *findings) {
	if copied.Complete > 0 {
		t.Complete = time.UnixMilli(copied.Complete).UTC()
	}
	if t.LeftAlone = copied.Groups.LeftAlone; copied.Groups.Time > 0 {
		t.Commits = time.UnixMilli(copied.Groups.Time).UTC()
	}
	for index, p := range copied.Partitions {
		if t.Stale = t.Stale || p.Stale; p.Deleted > 0 {
			f.put(deletion(cluster.Partition{Topic: t.Name, Index: index}, p))
		}
	}
}

// promote makes a mirror an ordinary topic. When it returns, no run can change the topic any more.
func (m *Migration) promote(ctx context.Context, target cluster.Topic) error {
	if err := m.alterTopic(ctx, target.Name, []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: mirror.SourceConfig}}); err != nil {
		return fmt.Errorf("not promoted: %w", err)
	}
	if copied := m.copyOf(target); copied == nil || copied.Finished {
		return nil
	}
	return m.notePromotion(ctx, target)
}

// rewindToEnds moves the commits that lie beyond the end of a mirror to that end, or their groups
// would skip the first new records. No run copies such a commit, but the target can lose records in
// a power failure, and a consumer can bring its position from the source. It returns the topics in
// which such a commit remains.
func (m *Migration) rewindToEnds(ctx context.Context, target cluster.Metadata, mirrors map[string]cluster.Mirror, f *findings) (overrun []string, _ error) {
	var partitions []cluster.Partition
	for name, found := range mirrors {
		if found.Source != "" {
			partitions = append(partitions, target.Topics[name].Partitions()...)
		}
	}
	offsets, _, err := m.newGroups(f).onTarget(ctx, target)
	if err != nil {
		return nil, err
	}
	bounds, err := m.target.Bounds(ctx, partitions)
	if err != nil {
		return nil, err
	}
	for group, all := range offsets {
		var beyond kadm.Offsets
		for _, o := range all.Sorted() {
			name := cluster.Partition{Topic: o.Topic, Index: o.Partition}
			if b, exists := bounds[name]; exists && o.At > b.End {
				f.add(Warning, groupPrefix+group, "its offset %d was beyond the end of %s, which is %d", o.At, name, b.End)
				o.At = b.End
				beyond.Add(o.Offset)
			}
		}
		if len(beyond) == 0 {
			continue
		}
		if err := m.target.Retry(ctx, func() error { return m.target.CommitToMirrors(ctx, group, beyond, mirrors) }); fatal(ctx, err) {
			return nil, err
		} else if err != nil {
			f.add(Error, groupPrefix+group, "its offsets cannot be moved back; stop its consumers: %v", err)
			overrun = slices.AppendSeq(overrun, maps.Keys(beyond))
		}
	}
	return overrun, nil
}

// setLastQuotas sets the quotas that the runs have left out, once they can throttle no run. It sets them only once.
func (m *Migration) setLastQuotas(ctx context.Context, target cluster.Metadata, result *Promotion, f *findings) (err error) {
	source := m.state().Source
	if len(source.Quotas) == 0 || m.options.SkipQuotas {
		return nil
	}
	if m.unfinished(target) {
		f.add(Warning, quotaSubject, "%d could throttle a run, so they are set once every topic is promoted", len(source.Quotas))
		return nil
	}
	if result.Quotas, err = m.alterQuotas(ctx, m.target.Admin.AlterClientQuotas, restoredQuotas(source.Quotas), f); err != nil || f.failed(quotaSubject) {
		return err
	}
	source.Quotas = nil
	return m.log.Append(ctx, &source)
}

// HasReplica reports whether the target is known to have a migration with the same offsets. It needs only the target.
func (m *Migration) HasReplica(ctx context.Context) bool {
	_, err := m.openTarget(ctx)
	return err == nil && m.same()
}

// allPromoted reports whether finish or promote came last, and has left no mirror.
func (m *Migration) allPromoted(ctx context.Context) (bool, error) {
	target, err := m.target.Metadata(ctx)
	if err == nil {
		err = m.readState(ctx, target)
	}
	claim := m.state().Claim
	return err == nil && claim.Same && claim.Finishing && !m.unfinished(target), err
}

// awaitSource returns once the source responds, or the run has ended: because finish or promote was
// started meanwhile, or because the source is unreachable and no mirror is left.
func (m *Migration) awaitSource(ctx context.Context) (ended bool, err error) {
	if _, err := m.allPromoted(ctx); err != nil {
		return false, err
	}
	began := m.state().Generation()
	var failed error // of the target
	err = m.source.Retry(ctx, func() error {
		unreachable := m.source.Client.Ping(ctx)
		ended, failed = m.allPromoted(ctx)
		s := m.state()
		ended = ended && unreachable != nil || s.Generation() > began && s.Claim.Same && s.Claim.Finishing
		if ended || failed != nil {
			return nil
		}
		return unreachable
	})
	return ended, cmp.Or(err, failed)
}
