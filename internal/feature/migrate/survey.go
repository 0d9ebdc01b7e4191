package migrate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// survey is the selected topics on both sides at about one moment.
//
// The target's bounds are older than the state, so the state announces every record of a run that
// is within them. The source's bounds are newer than the state, so the copy is not beyond them.
type survey struct {
	scope          scope
	same           bool // the migration keeps offsets
	began          time.Time
	source, target cluster.Metadata
	topics         []*topic // by name
	from, to       map[cluster.Partition]cluster.Bounds
	// gone are the topics of earlier runs that the source no longer has.
	gone []string
}

// topic is a source topic and its counterpart.
type topic struct {
	name           string
	source, target cluster.Topic // the target's is zero if it does not exist
	// state is nil if the target topic is not a copy.
	state *state.Topic
	// obstacle says why the topic cannot be copied.
	obstacle string
	// mirror is the mirror.source of its copy, or empty if offsets are translated.
	mirror string
}

// topic returns a selected topic, or nil.
func (s *survey) topic(name string) *topic {
	if i, found := slices.BinarySearchFunc(s.topics, name, func(t *topic, name string) int { return strings.Compare(t.name, name) }); found {
		return s.topics[i]
	}
	return nil
}

func (t *topic) exists() bool { return t.target.Name != "" }

// partition returns the state of a partition, or nil.
func (t *topic) partition(p cluster.Partition) *state.Partition {
	if t.state == nil || t.obstacle != "" {
		return nil
	}
	return t.state.Partitions[p.Index]
}

func (t *topic) sourceRef(p cluster.Partition) cluster.Ref {
	return cluster.Ref{Partition: p, ID: t.source.ID}
}
func (t *topic) targetRef(p cluster.Partition) cluster.Ref {
	return cluster.Ref{Partition: p, ID: t.target.ID}
}

func (m *Migration) survey(ctx context.Context, scope scope) (s *survey, err error) {
	s = &survey{scope: scope, began: time.Now()}
	if s.source, s.target, err = m.open(ctx); err != nil {
		return nil, err
	}
	var from, to []cluster.Partition
	for _, name := range slices.Sorted(maps.Keys(s.source.Topics)) {
		if t := (&topic{name: name, source: s.source.Topics[name], target: s.target.Topics[name]}); scope.topic(t.source) {
			s.topics = append(s.topics, t)
			from, to = append(from, t.source.Partitions()...), append(to, t.target.Partitions()...)
		}
	}
	if s.to, err = m.target.Bounds(ctx, to); err != nil {
		return nil, err
	}
	if err := m.readState(ctx, s.target); err != nil {
		return nil, err
	}
	if s.from, err = m.source.Bounds(ctx, from); err != nil {
		return nil, err
	}
	s.same = m.same()
	for _, t := range s.topics {
		if t.state = m.copyOf(t.target); s.same {
			t.mirror = sourceName(s.source.ID, t.name, t.source.ID)
		}
		t.obstacle = s.obstacle(t)
	}
	for _, name := range slices.Sorted(maps.Keys(m.state().Topics)) {
		if s.source.Topics[name].Name == "" && s.target.Topics[name].Name != "" && scope.topic(cluster.Topic{Name: name}) {
			s.gone = append(s.gone, name)
		}
	}
	if s.same {
		err = m.observeMirrors(ctx, s)
	}
	return s, err
}

const startOver = "delete the topic on the target to copy it again"

func (s *survey) obstacle(t *topic) string {
	if t.state != nil {
		switch {
		case t.state.Source == t.source.ID:
			return ""
		case t.promoted():
			return s.divergence(t)
		}
		return "the source topic was deleted and recreated; " + startOver
	}
	var held int64
	for _, p := range t.target.Partitions() {
		held += s.to[p].End - s.to[p].Start
	}
	if held > 0 {
		return fmt.Sprintf("the target topic already holds data (%d offsets); delete it there, or exclude it", held)
	}
	return ""
}

// lag returns the number of source offsets that are still to be copied, up to the log end offset.
func (s *survey) lag(t *topic) (lag int64) {
	for _, p := range t.source.Partitions() {
		lag += max(0, s.from[p].End-s.next(t, p))
	}
	return lag
}

// next returns the first source offset of a partition that is still to be copied.
func (s *survey) next(t *topic, p cluster.Partition) int64 {
	if copied := t.partition(p); copied != nil {
		return max(s.from[p].Start, copied.Next)
	}
	return s.from[p].Start
}

// complete reports whether the copy of every partition has reached the source's log end offset.
func (s *survey) complete(t *topic) bool {
	return !slices.ContainsFunc(t.source.Partitions(), func(name cluster.Partition) bool {
		p := t.partition(name)
		return p == nil || p.Next < s.from[name].End
	})
}

// inTransaction reports whether a transaction is open in a topic of the source.
func (s *survey) inTransaction(t *topic) bool {
	return slices.ContainsFunc(t.source.Partitions(), func(p cluster.Partition) bool { return s.from[p].Stable < s.from[p].End })
}

// report adds what the survey itself has found.
func (s *survey) report(f *findings) {
	for _, t := range s.topics {
		if t.obstacle != "" {
			f.update(evident, Finding{Error, t.name, t.obstacle})
		}
	}
	s.warn(f)
}

// warn reports patterns that match nothing, and topics that are gone.
func (s *survey) warn(f *findings) {
	names := slices.Clone(s.gone)
	for _, t := range s.topics {
		names = append(names, t.name)
	}
	if len(names)+len(s.scope.Topics) == 0 {
		f.add(Warning, "topics", "%v", errNoTopics)
	}
	for _, pattern := range unmatched(s.scope.Topics, names) {
		f.add(Warning, "topics", "%q matches no topic that can be copied", pattern)
	}
	for _, pattern := range unmatched(s.scope.ExcludeTopics, slices.AppendSeq(names, maps.Keys(s.source.Topics))) {
		f.add(Warning, "topics", "the exclusion %q matches no topic", pattern)
	}
	for _, name := range s.gone {
		if s.same {
			f.add(Warning, name, "the source no longer has this topic; its copy stays a mirror until you delete it, or run promote")
		} else {
			f.add(Warning, name, "the source no longer has this topic; unless it was finished, its copy has no retention or compaction")
		}
	}
}
