package migrate

import (
	"context"
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// This file keeps mirrors like their sources in everything but records and commits.

// settingsEvery is the number of intervals between comparisons of configs, ACLs and quotas.
const settingsEvery = 5

// maintainMirrors does what only mirrors need after each survey.
func (r *run) maintainMirrors(ctx context.Context, s *survey) error {
	reportDivergence(s, r.groups.last, &r.findings)
	if gate := &r.groups.gate; gate.passed == nil && gate.mark != nil { // a run that ends must get far enough to copy commits
		for _, j := range r.jobs {
			j.end = max(j.end, gate.mark.ends[j.source.Partition])
		}
	}
	if err := r.followStarts(ctx, s); err != nil {
		return err
	}
	if r.settingsDue() {
		if err := r.forgetGroups(ctx); err != nil {
			return err
		}
	}
	err := r.log.Shorten(ctx)
	if err != nil && !fatal(ctx, err) && !errors.Is(err, state.ErrSuperseded) {
		r.findings.add(Warning, r.options.StateTopic, "it grows, because it cannot be trimmed: %v", needing(err, "DELETE on the topic"))
		return nil
	}
	return err
}

// raiseEpochs keeps each mirror's leader epoch above its source's, which rises when a source gateway
// restarts. The target would not know the epoch of a consumer that switches.
func (r *run) raiseEpochs(ctx context.Context, s *survey) {
	var imports []cluster.Import
	for _, t := range s.topics {
		if !s.same || t.obstacle != "" || t.state == nil || t.promoted() {
			continue
		}
		for _, name := range t.source.Partitions() { // among several gateways, each has its own epoch
			if epoch := t.source.Epochs[name.Index]; int(name.Index) < len(t.target.Epochs) && epoch >= t.target.Epochs[name.Index] {
				imports = append(imports, cluster.Import{Ref: t.targetRef(name), Source: t.mirror, SourceEpoch: epoch})
			}
		}
	}
	for i, got := range r.target.Import(ctx, imports) {
		if got.Err != nil && ctx.Err() == nil && !cluster.Temporary(got.Err) && !errors.Is(got.Err, kerr.OffsetOutOfRange) {
			r.findings.add(Warning, imports[i].Topic, "its leader epoch cannot be raised, so consumers that store the source's may rewind: %v", got.Err)
		}
	}
}

// followStarts deletes the records that the source has deleted, unless a group on the target has yet to read them.
func (r *run) followStarts(ctx context.Context, s *survey) error {
	// A group may have deleted what it has processed, as Kafka Streams does. It needs that again until its commit is copied.
	behind := map[cluster.Partition]int64{}
	for _, g := range r.groups.last {
		for _, o := range g.offsets {
			if other, exists := behind[o.partition]; !g.active() && 0 <= o.target.At && o.target.At < o.source.At && (!exists || o.target.At < other) {
				behind[o.partition] = o.target.At
			}
		}
	}
	startOf := func(j *job) int64 {
		start := min(s.from[j.source.Partition].Start, j.state.End)
		if commit, exists := behind[j.source.Partition]; exists {
			return min(start, max(commit, j.firstRecord()))
		}
		return start
	}
	jobs := slices.DeleteFunc(slices.Clone(r.jobs), func(j *job) bool { return j.stopped != nil || startOf(j) <= j.state.TargetStart })
	if len(jobs) == 0 {
		return nil
	}
	readers, known, err := r.slowestReaders(ctx, s)
	if !known {
		return err
	}
	imports := make([]cluster.Import, len(jobs))
	for i, j := range jobs {
		imports[i] = cluster.Import{Ref: j.target, Source: j.mirror, End: j.state.End, LogStart: startOf(j)}
		if reader, exists := readers[j.target.Partition]; exists && max(reader.offset, j.firstRecord()) < startOf(j) {
			imports[i].LogStart = max(reader.offset, j.firstRecord())
			r.findings.add(Warning, groupPrefix+reader.group, "it is active on the target, which keeps the records of %s that it has yet to read", j.target.Topic)
		}
	}
	for i, got := range r.target.Import(ctx, imports) {
		if got.Err != nil && !cluster.Temporary(got.Err) && !errors.Is(got.Err, kerr.OffsetOutOfRange) {
			r.findings.add(Error, jobs[i].target.Partition.String(), "its log start offset cannot be set: %v", got.Err)
		}
	}
	return ctx.Err()
}

// firstRecord returns an offset below which the mirror is known to have no records.
func (j *job) firstRecord() int64 {
	if j.state.Deleted > 0 {
		return 0
	}
	return j.state.SourceStart
}

// reader is a group's offset on the target.
type reader struct {
	group  string
	offset int64
}

// slowestReaders returns the lowest offset in each partition of the groups that are active on the
// target, selected or not. It is not known if the offsets of any group cannot be read.
func (r *run) slowestReaders(ctx context.Context, s *survey) (slowest map[cluster.Partition]reader, known bool, err error) {
	gs := r.readers
	offsets, complete, err := gs.onTarget(ctx, s.target)
	if !complete {
		return nil, false, err
	}
	members, err := withMembers(ctx, r.target, gs.listed, gs.listed.Groups())
	slowest = map[cluster.Partition]reader{}
	for group, all := range offsets {
		active := members[group]
		all.Each(func(o kadm.OffsetResponse) {
			p := r.state().Partition(cluster.Partition{Topic: o.Topic, Index: o.Partition})
			active = active || p != nil && !p.Wrote(group, o.At)
		})
		all.Each(func(o kadm.OffsetResponse) {
			name := cluster.Partition{Topic: o.Topic, Index: o.Partition}
			if other, exists := slowest[name]; active && (!exists || o.At < other.offset) {
				slowest[name] = reader{group, o.At}
			}
		})
	}
	return slowest, err == nil, err
}

// onTarget lists the target's groups in place of the source's. It returns their offsets, and whether those are all.
func (gs *groups) onTarget(ctx context.Context, target cluster.Metadata) (offsets map[string]kadm.OffsetResponses, complete bool, err error) {
	if gs.listed, err = listGroups(ctx, gs.target); err != nil {
		return nil, false, err
	}
	if err := gs.scanOffsetsTopic(ctx, gs.target, target.Topics[offsetsTopic]); fatal(ctx, err) {
		return nil, false, err
	} else if err != nil {
		gs.findings.add(Warning, "groups", "%s cannot be read on the target, so groups without members may be missed there: %v", offsetsTopic, errors.Unwrap(err))
	}
	names := slices.Compact(slices.Sorted(slices.Values(slices.AppendSeq(gs.listed.Groups(), maps.Keys(gs.seen)))))
	offsets, err = gs.fetchOffsets(ctx, gs.target, names)
	return offsets, err == nil && len(offsets) == len(names), err
}

// settingsDue reports whether it is time to compare configs, ACLs and quotas again.
func (r *run) settingsDue() bool {
	return r.same() && time.Since(r.settingsAt) >= settingsEvery*r.Interval
}

// noticeConfigs makes the next prepare set the configs of the mirrors whose source has changed them.
func (p *preparer) noticeConfigs(ctx context.Context, s *survey) error {
	described, err := describeTopics(ctx, p.source, namesOf(s.topics))
	for name, now := range described {
		if maps.DeleteFunc(now.configs, func(config, _ string) bool { return local(config) }); now.err == nil && !maps.Equal(now.configs, p.copied[name]) {
			delete(p.configured, name)
			delete(p.cleanups, name)
		}
	}
	return err
}

// storeSource stores what promote must know of the source. It keeps what it cannot read now.
func (r *run) storeSource(ctx context.Context, s *survey) error {
	var f findings
	quotas, err := r.missingQuotas(ctx, &f)
	if err != nil {
		return err
	}
	_, extra, err := r.diffACLs(ctx, r.scope, &f)
	if err != nil {
		return err
	}
	now := r.state().Source
	if now.DeletedTopics = r.deletedTopics(s); !f.failed(quotaSubject) {
		now.Quotas = storedQuotas(quotas)
	}
	if !f.failed(aclSubject) {
		now.DeletedACLs = extra
	}
	if reflect.DeepEqual(now, r.state().Source) {
		return nil
	}
	return r.log.Append(ctx, &now)
}

// deletedTopics returns the copies whose source was deleted, even if its name is in use again.
func (r *run) deletedTopics(s *survey) (names []string) {
	for name, t := range r.state().Topics {
		if now, exists := s.source.Topics[name]; !exists || now.ID != t.Source {
			names = append(names, name)
		}
	}
	slices.Sort(names)
	return names
}

func storedQuotas(quotas []kadm.AlterClientQuotaEntry) (stored []state.Quota) {
	slices.SortFunc(quotas, func(a, b kadm.AlterClientQuotaEntry) int {
		return strings.Compare(a.Entity.String()+a.Ops[0].Key, b.Entity.String()+b.Ops[0].Key)
	})
	for _, q := range quotas {
		out := state.Quota{Key: q.Ops[0].Key, Value: q.Ops[0].Value}
		for _, part := range q.Entity {
			name := state.QuotaName{Type: part.Type, Default: part.Name == nil}
			if part.Name != nil {
				name.Name = *part.Name
			}
			out.Entity = append(out.Entity, name)
		}
		stored = append(stored, out)
	}
	return stored
}

func restoredQuotas(stored []state.Quota) (quotas []kadm.AlterClientQuotaEntry) {
	for _, q := range stored {
		out := kadm.AlterClientQuotaEntry{Ops: []kadm.AlterClientQuotaOp{{Key: q.Key, Value: q.Value}}}
		for _, name := range q.Entity {
			part := kadm.ClientQuotaEntityComponent{Type: name.Type}
			if !name.Default {
				part.Name = &name.Name
			}
			out.Entity = append(out.Entity, part)
		}
		quotas = append(quotas, out)
	}
	return quotas
}

// untilSuperseded calls work with a context that ends when a later run takes over. A run that waits
// for an unreachable source would not notice that.
func (r *run) untilSuperseded(ctx context.Context, work func(context.Context) error) error {
	target, err := r.clone(r.target)
	if err != nil {
		return err
	}
	inner, cancel := context.WithCancel(ctx)
	watched := make(chan error)
	go func() {
		err := r.log.AwaitSuccessor(inner, target, r.Interval)
		cancel()
		watched <- err
	}()
	err = work(inner)
	interrupted := inner.Err() != nil && ctx.Err() == nil
	cancel()
	switch failed := <-watched; {
	case !interrupted:
		return err
	case failed != nil:
		return failed
	}
	return r.log.Refresh(ctx)
}
