package act

import (
	"context"
	"errors"
	"maps"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/observe"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// This file keeps mirrors like their sources in everything but records, commits and configs.

// maintainMirrors does what only mirrors need after each snapshot.
func (r *Run) maintainMirrors(ctx context.Context, s *observe.Snapshot) error {
	if gate := &r.groups.gate; gate.passed.offsets == nil && gate.mark != nil { // a run that ends must get far enough to copy commits
		for _, j := range r.jobs {
			j.end = max(j.end, gate.mark.Ends[j.source.Partition])
		}
	}
	if err := r.followStarts(ctx, s); err != nil {
		return err
	}
	if err := r.pair.Log.Append(ctx, r.excusePurges(s)...); err != nil {
		return err
	}
	if r.settingsDue {
		if err := r.forgetGroups(ctx, s); err != nil {
			return err
		}
	}
	err := r.pair.Log.Shorten(ctx)
	if err != nil && !Ends(ctx, err) {
		r.Findings.Add(assess.Warning, r.pair.Options.StateTopic, "it grows, because it cannot be trimmed: %v", cluster.Needing(err, "DELETE on the topic"))
		return nil
	}
	return err
}

// raiseEpochs keeps each mirror's leader epoch above its source's, which rises when a source gateway
// restarts. The target would not know the epoch of a consumer that switches.
func (r *Run) raiseEpochs(ctx context.Context, s *observe.Snapshot) {
	var imports []cluster.Import
	for _, t := range s.Topics {
		if !s.Same || !assess.Copyable(t) || t.State == nil || t.Promoted() {
			continue
		}
		for _, p := range t.Partitions { // among several gateways, each has its own epoch
			if epoch := t.Source.Value.Epochs[p.Name.Index]; p.Target.Present() && epoch >= t.Target.Value.Epochs[p.Name.Index] {
				imports = append(imports, cluster.Import{Ref: p.TargetRef(), Source: t.Mirror, SourceEpoch: epoch})
			}
		}
	}
	for i, got := range r.pair.Target.Import(ctx, imports) {
		if got.Err != nil && ctx.Err() == nil && !cluster.Temporary(got.Err) && !errors.Is(got.Err, kerr.OffsetOutOfRange) {
			r.Findings.Add(assess.Warning, imports[i].Topic, "its leader epoch cannot be raised, so consumers that store the source's may rewind: %v", got.Err)
		}
	}
}

// followStarts deletes the records that the source has deleted, unless a group on the target has yet to read them.
func (r *Run) followStarts(ctx context.Context, s *observe.Snapshot) error {
	// A group may have deleted what it has processed, as Kafka Streams does. It needs that again until its commit is copied.
	behind := map[cluster.Partition]int64{}
	for _, g := range s.Groups {
		for _, o := range g.Offsets {
			if other, exists := behind[o.Partition]; !g.Active() && 0 <= o.Target.At && o.Target.At < o.Source.At && (!exists || o.Target.At < other) {
				behind[o.Partition] = o.Target.At
			}
		}
	}
	startOf := func(j *job) int64 {
		start := min(s.Partition(j.source.Partition).Source.Value.Start, j.state.End)
		if commit, exists := behind[j.source.Partition]; exists && !j.full { // on a full disk, the commit would wait for ever
			return min(start, max(commit, j.firstRecord()))
		}
		return start
	}
	jobs := slices.DeleteFunc(slices.Clone(r.jobs), func(j *job) bool { return j.stopped != nil || !j.confirmed || startOf(j) <= j.state.TargetStart })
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
			r.Findings.Add(assess.Warning, observe.GroupPrefix+reader.group, "it is active on the target, which keeps the records of %s that it has yet to read", j.target.Topic)
		}
	}
	for i, got := range r.pair.Target.Import(ctx, imports) {
		if got.Err != nil && !cluster.Temporary(got.Err) && !errors.Is(got.Err, kerr.OffsetOutOfRange) {
			r.Findings.Add(assess.Error, jobs[i].target.Partition.String(), "its log start offset cannot be set: %v", got.Err)
		}
	}
	return ctx.Err()
}

// excusePurges returns the entries for the offsets that were never copied and are no loss, because the source has
// deleted them on purpose, and every group had read them. Kafka Streams does that in its repartition topics.
func (r *Run) excusePurges(s *observe.Snapshot) (entries []state.Entry) {
	for _, j := range r.jobs {
		name, t := j.source.Partition, s.Topic(j.source.Topic)
		excused := t.State.Purged(name.Index)
		if excused == j.state.Deleted || !s.AllGroupsKnown() || !t.Configs.Known() {
			continue
		}
		read, unread := r.pair.Options.Replica != nil, false // the one who migrates must learn of it, unless a group vouches
		for _, g := range s.Groups {
			if i := slices.IndexFunc(g.Offsets, func(o observe.Offset) bool { return o.Partition == name }); i >= 0 {
				read, unread = true, unread || g.Offsets[i].Source.At < j.state.SourceStart
			}
		}
		switch c := t.Configs.Value.Configs; {
		case !read || unread || c.Compacts() || c.Retention("retention.bytes") >= 0:
		case c.Retention("retention.ms") < 0:
			excused = j.state.Deleted
		case s.Began.UnixMilli()-t.State.Complete < c.Retention("retention.ms"): // they were too young to expire
			excused += j.skipped
		}
		if j.skipped = 0; excused > 0 {
			entries = append(entries, s.State.Renote(t.Name, state.PurgedKey(name.Index), strconv.FormatInt(excused, 10))...)
		}
	}
	return entries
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
func (r *Run) slowestReaders(ctx context.Context, s *observe.Snapshot) (slowest map[cluster.Partition]reader, known bool, err error) {
	groups, listing, err := r.Observer.TargetGroups(ctx, s)
	if err := listing.Value.Unscanned; err != nil {
		r.Findings.Add(assess.Warning, assess.GroupsSubject, "%s cannot be read on the target, so groups without members may be missed there: %v", observe.OffsetsTopic, err)
	}
	slowest, known = map[cluster.Partition]reader{}, listing.Known()
	for _, g := range groups {
		if known = known && g.Known(); !g.Known() && !cluster.Temporary(g.Reason) {
			r.Findings.Update("reader", assess.Finding{Severity: assess.Error, Subject: g.Subject(), Message: "no mirror deletes records, because " + g.Reason.Error()})
		}
		for _, o := range g.Offsets {
			if other, exists := slowest[o.Partition]; g.Active() && (!exists || o.Target.At < other.offset) {
				slowest[o.Partition] = reader{g.Name, o.Target.At}
			}
		}
	}
	return slowest, known, err
}

// forgetGroups drops the groups that neither side has from the state. While the target has a copied
// offset, only the state shows that it is a copy, and not that of a group which has switched.
func (r *Run) forgetGroups(ctx context.Context, s *observe.Snapshot) error {
	gone := s.State.Remembered()
	for _, g := range s.Groups {
		delete(gone, g.Name)
	}
	if len(gone) == 0 {
		return nil
	}
	names, err := r.Observer.AbsentOnTarget(ctx, s, slices.Collect(maps.Keys(gone)))
	if err != nil {
		return err
	}
	var entries []state.Entry
	for _, name := range names {
		entries = append(entries, gone[name]...)
	}
	return r.pair.Log.Append(ctx, entries...)
}
