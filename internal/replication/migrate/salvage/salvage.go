// Package salvage implements migrate save. After a failover to a replica, the former source may come back with records
// that were never copied. Save finds them, so that the operator can keep them before emptying the source.
//
// These invariants hold:
//
//  1. It never changes the source. On a promoted target, it creates the missing topics of saved records.
//  2. It saves every committed record of the selected topics that is not known to have been
//     copied, also of topics that no run has selected. In doubt, it saves too many.
//  3. Whatever it cannot read is an error, and so is a source that still gets records. Without an
//     error, the source has no record that would be lost with it.
package salvage

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/provision"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Result is what Save has found.
type Result struct {
	Topics   []Topic          `json:"topics"`
	Findings []assess.Finding `json:"findings"`
	// LeftOut lists the topics that were not looked at.
	LeftOut []string `json:"left_out,omitempty"`
}

// Topic counts the records of a topic that the target never got.
type Topic struct {
	Name    string `json:"name"`
	Records int64  `json:"records"`
	// Detail says what was done, or must be done, so that they can be appended on the target.
	Detail string `json:"detail,omitempty"`
}

// Writer stores a record, whose bytes are valid only during the call. The topics come one after another.
type Writer func(cluster.Partition, *cluster.Record) error

// ErrIncomplete says that the findings of a Result include errors.
var ErrIncomplete = errors.New("not everything was saved, so do not empty the source")

// saver is one call of Save.
type saver struct {
	observe.Comparer
	write    Writer
	tails    map[*observe.Partition]*observe.Tail // the results of compareTails, without the partitions that it leaves out
	findings assess.Findings
	profile  *provision.Profile // nil until a topic is created
	records  int64              // how many records of the current topic were saved
	failed   error              // the error of write, which ends the operation
}

// Save calls write with each record that the target never got. The result is nil if it could not start.
func Save(ctx context.Context, p *pair.Pair, write Writer) (*Result, error) {
	source, _, err := p.Open(ctx)
	err = cmp.Or(err, p.RequireStarted(), p.RequireTopics(source))
	if err != nil {
		return nil, err
	}
	if !p.SameOffsets() {
		return nil, errors.New("this migration translates offsets, so the target is no replica; use finish")
	}
	observer := observe.New(p, observe.CommandRetries)
	before, err := observer.Snapshot(ctx, p.ScopeOfOptions())
	if err != nil {
		return nil, err
	}
	if before.TopicsDeniedErr != nil {
		return nil, pair.ErrNoTopics
	}
	s := &saver{write: write, Comparer: observe.Comparer{
		Source: p.Source.WithRetryLimit(observe.CommandRetries), Target: p.Target.WithRetryLimit(observe.CommandRetries),
	}}
	result := &Result{Topics: []Topic{}, LeftOut: before.Scope.Exclusions(before.SourceMetadata, p.Options)}
	if err := s.compareTails(ctx, before); err != nil {
		return nil, err
	}
	for _, t := range before.Topics {
		if err := s.topic(ctx, t); err != nil {
			return nil, err
		}
		result.Topics = append(result.Topics, Topic{t.Name, s.records, s.detail(ctx, p, before, t)})
	}
	after, err := observer.Snapshot(ctx, p.ScopeOfOptions())
	if err != nil {
		return nil, err
	}
	s.reportWrites(before, after)
	result.Findings = s.findings.Sorted()
	if assess.HasErrors(result.Findings) {
		err = ErrIncomplete
	}
	return result, err
}

// compareTails checks whether the source still has the last records of each copy. If so, only the records after them
// have to be saved. It leaves out a partition for which a match would prove nothing: one with an open transaction among
// the copied offsets, or one in which a run has found different records.
func (s *saver) compareTails(ctx context.Context, snapshot *observe.Snapshot) error {
	s.tails = map[*observe.Partition]*observe.Tail{}
	var inOrder []*observe.Tail
	for _, t := range snapshot.Topics {
		for _, p := range t.Partitions {
			copied, bounds := p.Stored(), p.SourceBounds.Value
			if copied == nil || !t.KnownOnBothSides() || !isListed(p) {
				continue
			}
			copiedRangeIsStable := bounds.LastStable >= min(copied.TargetEnd, bounds.End)
			knownToDiffer := t.Stored.Notes[state.MismatchNote(p.Name.Index)] != ""
			if copiedRangeIsStable && !knownToDiffer {
				partition := observe.CopiedPartition{
					Source: p.SourceRef(), Target: p.TargetRef(), Stored: copied, IsMirror: true, CompactedBelow: p.CompactedBelow(),
				}
				s.tails[p] = &observe.Tail{CopiedPartition: partition, SourceBounds: bounds}
				inOrder = append(inOrder, s.tails[p])
			}
		}
	}
	return s.CompareAllLastRecords(ctx, inOrder)
}

// isListed reports whether a partition's offsets are known on both sides.
func isListed(p *observe.Partition) bool { return p.SourceBounds.Present() && p.TargetBounds.Known() }

// topic saves the records of one topic. It returns only an error that ends the operation.
func (s *saver) topic(ctx context.Context, t *observe.Topic) error {
	s.records = 0
	if !t.KnownOnBothSides() {
		s.findings.Add(assess.Error, t.Name, "it is unknown: %v", cmp.Or(t.Source.Err, t.Target.Err, t.ActualMirrorSource.Err))
		return nil
	}
	for _, p := range t.Partitions {
		switch err := s.partition(ctx, p); {
		case s.failed != nil, cluster.IsFatal(ctx, err):
			return cmp.Or(s.failed, err)
		case err != nil:
			s.findings.Add(assess.Error, p.Name.String(), "%v", err)
		}
	}
	return nil
}

// partition saves the records of one partition. Which ones depends on its copy:
//
//	there is none                         all records
//	it is known to end like the source    those after its end
//	any other                             the earlier ones that the target lacks, and then those after its end
func (s *saver) partition(ctx context.Context, p *observe.Partition) error {
	if !isListed(p) {
		return fmt.Errorf("its offsets cannot be listed: %w", cmp.Or(p.SourceBounds.Err, p.TargetBounds.Err, cluster.ErrNoTopic))
	}
	bounds, from := p.SourceBounds.Value, p.SourceBounds.Value.Start
	if p.HasOpenTransaction() {
		s.findings.Add(assess.Warning, p.Name.String(), "a transaction is open at offset %d; it was not committed, so its records are not saved", bounds.LastStable)
	}
	save := func(r *cluster.Record) bool {
		if s.failed == nil {
			s.records++
			s.failed = s.write(p.Name, r)
		}
		return s.failed == nil
	}
	if copied := p.Stored(); copied != nil {
		endsAlike, err := s.copyEndsLikeSource(p)
		if err != nil {
			return err
		}
		if !endsAlike {
			s.findings.Add(assess.Warning, p.Name.String(), "the copy does not end as the source's log does there, so all records were compared; those that the target has deleted are saved too")
			both := observe.CopiedRange{Source: p.SourceRef(), Target: p.TargetRef(), TargetEnd: min(copied.TargetEnd, bounds.End)}
			if err := s.VisitMissingRecords(ctx, both, from, bounds, save); err != nil {
				return err
			}
		} else if from > copied.TargetEnd {
			s.findings.Add(assess.Warning, p.Name.String(), "the source has deleted the offsets %d to %d, which were not copied", copied.TargetEnd, from-1)
		}
		from = max(from, copied.TargetEnd)
	}
	return s.Source.ScanCommitted(ctx, cluster.Read{Ref: p.SourceRef(), Offset: from}, bounds.End, bounds, save)
}

// copyEndsLikeSource reports whether the source is known to have the last records of a partition's copy.
func (s *saver) copyEndsLikeSource(p *observe.Partition) (bool, error) {
	tail, compared := s.tails[p]
	if !compared { // a match would have proved nothing
		return false, nil
	}
	if tail.Err != nil {
		return false, tail.Err
	}
	matchesNow := tail.StopCause == nil && !tail.Inconclusive
	runHasFoundLoss := p.Stored().StopReason != ""
	return matchesNow && !runHasFoundLoss, nil
}

// detail returns the Detail of the topic that was just saved. It either warns against appending the saved records on
// the target, or prepares the target for that.
func (s *saver) detail(ctx context.Context, p *pair.Pair, snapshot *observe.Snapshot, t *observe.Topic) string {
	const overwrites = "its records would replace newer values on the target, and bring back deleted keys; repeat only the changes that still apply"
	switch {
	case s.records == 0:
		return ""
	case t.Name == assess.SchemasTopic: // its records would replace the versions that the target has added
		return "do not append this file; before you empty the source, run schemas copy --source builtin with its connection flags, and the target's registry in --registry"
	case !t.Target.Present() || !t.MayBeCompacted(): // a topic that the target lacks has no newer values
		return s.makeAppendable(ctx, p, snapshot, t)
	case t.SourceConfigs.Known():
		return "do not append this file: the topic is compacted, so " + overwrites
	}
	return "do not append this file if the topic is compacted, which is unknown: " + overwrites
}

// makeAppendable prepares the target for a topic's saved records, and returns the Topic's Detail. If a promoted target
// lacks the topic, it creates it, because the partition count and the configs would be lost with the source. It adds no
// partitions to an existing topic, because running producers would then map their keys to other partitions.
func (s *saver) makeAppendable(ctx context.Context, p *pair.Pair, snapshot *observe.Snapshot, t *observe.Topic) string {
	partitions := len(t.Partitions)
	switch {
	case t.Target.Value.PartitionCount() >= partitions:
		return ""
	case t.Target.Present():
		return fmt.Sprintf("it had %d partitions; add them on the target, or produce with --partition-by-key", partitions)
	}
	if err := s.createOnTarget(ctx, p, snapshot, t); err != nil {
		return fmt.Sprintf("create it on the target with --partitions %d, because save cannot: %v", partitions, err)
	}
	return "the target lacked it, so it was created there with the source's partitions and configs"
}

// createOnTarget creates a topic with the source's partitions and configs, if the target has been promoted.
func (s *saver) createOnTarget(ctx context.Context, p *pair.Pair, snapshot *observe.Snapshot, t *observe.Topic) (err error) {
	if !p.State().Ended() && !p.AllPromoted(snapshot.TargetMetadata) {
		return errors.New("the replica has not been promoted")
	}
	if t.SourceConfigs.Err != nil {
		return t.SourceConfigs.Err
	}
	target := provision.Target{Pair: p}
	if s.profile == nil {
		s.profile, err = target.Profile(ctx, snapshot.TargetMetadata)
		if err != nil {
			return err
		}
	}
	configs, err := s.profile.ConfigsFor(ctx, t, &s.findings)
	if err != nil {
		return err
	}
	_, err = target.CreateTopic(ctx, t.Name, len(t.Partitions), configs.Final)
	return err
}

// reportWrites finds the partitions that have received records while they were saved, and those for which that cannot
// be ruled out, because the later snapshot could not read them.
func (s *saver) reportWrites(before, after *observe.Snapshot) {
	const unchecked = "it cannot be checked for new records, so repeat this: %v"
	for _, t := range after.Topics {
		if !t.Source.Known() { // such a topic lists no partitions
			s.findings.Add(assess.Error, t.Name, unchecked, t.Source.Err)
		}
		for _, p := range t.Partitions {
			earlier := before.Partition(p.Name)
			isNew := earlier == nil || earlier.SourceRef() != p.SourceRef() // a recreated topic has another ID
			switch {
			case !p.SourceBounds.Known():
				s.findings.Add(assess.Error, p.Name.String(), unchecked, p.SourceBounds.Err)
			case isNew || earlier.SourceBounds.Value.End < p.SourceBounds.Value.End:
				s.findings.Add(assess.Error, p.Name.String(), "the source still gets records; keep its producers away, and repeat this")
			}
		}
	}
}
