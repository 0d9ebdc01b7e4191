package migrate

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/common/mirror"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// Offsets says which offsets the records get on the target.
type Offsets string

const (
	// Same keeps the source's offsets. Each topic is a mirror until it is promoted.
	Same Offsets = "same"
	// Translated lets the target assign offsets, and keeps a map of them.
	Translated Offsets = "translated"
)

// offsets returns the migration's mode. The first run chooses it.
func (m *Migration) offsets() Offsets {
	if s := m.state(); s.Claim.Same || !s.Started() && m.options.Offsets == Same {
		return Same
	}
	return Translated
}

func (m *Migration) same() bool { return m.offsets() == Same }

// checkOffsets returns an error if the target cannot keep offsets that it must keep. It warns if nobody has chosen the mode.
func (m *Migration) checkOffsets(ctx context.Context, p *profile, f *findings) error {
	if m.options.Offsets == "" && !m.state().Started() {
		f.add(Warning, "offsets", "they will differ on the target, so applications that store their own, such as Kafka Streams, Flink and Spark, "+
			"skip or repeat records; --offsets same keeps them, and --offsets translated turns this warning off")
	}
	if !m.same() {
		return nil
	}
	why, err := p.refuses(ctx, mirror.SourceConfig, "probe")
	if why != nil {
		return fmt.Errorf("--offsets same needs a gateway whose release and backend support mirror topics, but the target responds: %w", why)
	}
	return err
}

// sourceName is the mirror.source of a topic's copy. With the topic ID, no import can mix two topics of one name.
func sourceName(clusterID, topic string, id cluster.TopicID) string {
	return fmt.Sprintf("%s/%s/%x", clusterID, topic, id)
}

// promoted reports whether a topic was a mirror, and no longer is.
func (t *topic) promoted() bool { return t.mirror != "" && t.state != nil && t.state.Finished }

// observeMirrors reads from the target how far each mirror has come, and which were promoted.
// The configs are newer than the survey's bounds, so the bounds of a mirror cover only imported records.
func (m *Migration) observeMirrors(ctx context.Context, s *survey) error {
	open := slices.DeleteFunc(slices.Clone(s.topics), func(t *topic) bool { return !t.exists() || t.promoted() })
	described, err := describeTopics(ctx, m.target, namesOf(open), mirror.SourceConfig)
	if err != nil {
		return err
	}
	for _, t := range open {
		switch source := described[t.name].configs[mirror.SourceConfig]; {
		case described[t.name].err != nil:
			t.obstacle = fmt.Sprintf("its configs on the target cannot be read: %v", described[t.name].err)
		case t.state == nil && source == "":
			t.obstacle = "the target topic exists, and is not a mirror; delete it there, or exclude it"
		case t.state == nil && source != t.mirror:
			t.obstacle = fmt.Sprintf("the target topic is a mirror of %s, not of %s; delete it there, or exclude it", source, t.mirror)
		case t.state == nil:
			t.obstacle = "" // a run was killed after it had created the topic
		case source == "":
			if err := m.notePromotion(ctx, t.target); err != nil {
				return err
			}
		default:
			for index, p := range t.state.Partitions {
				to := s.to[cluster.Partition{Topic: t.name, Index: index}]
				p.Reach(to.Start, to.End)
			}
		}
	}
	return nil
}

func namesOf(topics []*topic) (names []string) {
	for _, t := range topics {
		names = append(names, t.name)
	}
	return names
}

// notePromotion adds to the state where the copy of a promoted topic ends. Producers may have written beyond that.
func (m *Migration) notePromotion(ctx context.Context, target cluster.Topic) error {
	ends, err := m.target.ImportedEnds(ctx, target)
	if err != nil {
		return err
	}
	var entries []state.Entry
	for name, end := range ends {
		if m.state().Partition(name) != nil {
			entries = append(entries, &state.Promoted{Partition: name, End: end})
		}
	}
	return m.log.Note(ctx, append(entries, &state.Finish{Topic: target.Name, Finished: true, Applied: true})...)
}

// divergence describes the records that a promoted topic's source has and its copy never gets, or is empty.
func (s *survey) divergence(t *topic) string {
	if !t.promoted() {
		return ""
	}
	if t.state.Source != t.source.ID {
		return "the source topic was deleted and recreated after the promotion"
	}
	for _, name := range t.source.Partitions() {
		var end int64
		if p := t.partition(name); p != nil {
			end = p.Next
		}
		if from := s.from[name]; from.End > end {
			return fmt.Sprintf("the source has received records that the promoted topic lacks: offsets %d to %d of partition %d", end, from.End-1, name.Index)
		}
	}
	return ""
}

// reportDivergence reports the records and commits that the source has received too late, and whether there are any.
func reportDivergence(s *survey, groups []*group, f *findings) (found bool) {
	for _, t := range s.topics {
		if what := s.divergence(t); what != "" {
			f.update(evident, Finding{Error, t.name, what})
			found = true
		}
	}
	for _, g := range groups {
		if what := g.divergence(); what != "" {
			f.update(evident, Finding{Error, g.subject(), what})
			found = true
		}
	}
	return found
}

// divergence describes a commit on the source that a promoted topic never gets, or is empty.
func (g *group) divergence() string {
	if i := slices.IndexFunc(g.offsets, func(o groupOffset) bool { return o.late }); i >= 0 {
		return fmt.Sprintf("the source has a commit that the promoted topic lacks: offset %d of %s", g.offsets[i].source.At, g.offsets[i].partition)
	}
	return ""
}

// mirrorReplaced is sourceReplaced for a mirror, whose last record is on the target and not in the state.
func mirrorReplaced(ctx context.Context, source, target *cluster.Cluster, from, to cluster.Ref, p *state.Partition, stable int64) (problem, err error) {
	last := state.Partition{Next: p.Next}
	for end, window := p.End, int64(1); last.Records == 0 && end > p.End-p.Records; window *= 16 {
		start := max(end-window, p.End-p.Records)
		if err := target.Scan(ctx, cluster.Read{Ref: to, Offset: start}, end, cluster.Uncommitted, func(r *cluster.Record) bool {
			last.Records, last.LastOffset, last.Last = 1, r.Offset, state.Fingerprint(r)
			return true
		}); err != nil {
			return nil, err
		}
		end = start
	}
	if last.Records > 0 && last.LastOffset+1 < last.Next {
		c, err := cleanupOf(ctx, target, to.Topic)
		if err != nil {
			return nil, err
		}
		if c.compacts { // the mirror may have removed a tombstone that the source still has
			last.Next = last.LastOffset + 1
		}
	}
	return sourceReplaced(ctx, source, from, &last, stable)
}

// mark is the log end offsets that some of the source's partitions had at a time.
type mark struct {
	at   time.Time
	ends map[cluster.Partition]int64
}

func markOf(at time.Time, partitions []cluster.Partition, bounds map[cluster.Partition]cluster.Bounds) *mark {
	k := &mark{at, make(map[cluster.Partition]int64, len(partitions))}
	for _, name := range partitions {
		k.ends[name] = bounds[name].End
	}
	return k
}

// unreached names a topic whose copy has not reached the mark, or is empty. Promoted topics and
// those that the source has deleted never will, and do not count.
func (k *mark) unreached(s *survey) string {
	for name, end := range k.ends {
		t := s.topic(name.Topic)
		if end == 0 || t == nil && s.began.After(k.at) || t != nil && t.promoted() {
			continue
		}
		if t == nil || t.partition(name) == nil || t.partition(name).Stopped != "" || t.partition(name).Next < end {
			return name.Topic
		}
	}
	return ""
}

// outdated reports whether a log of the source has become shorter since the mark, because it was
// recreated or truncated. A new copy of it might never reach the mark.
func (k *mark) outdated(s *survey) bool {
	for name, end := range k.ends {
		if s.began.After(k.at) && s.topic(name.Topic) != nil && s.from[name].End < end {
			return true
		}
	}
	return false
}
