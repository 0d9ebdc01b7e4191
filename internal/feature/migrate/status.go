package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// Status says whether clients can switch to the target.
type Status struct {
	// Safe says that every topic and group is.
	Safe     bool          `json:"safe"`
	Topics   []TopicStatus `json:"topics"`
	Groups   []GroupStatus `json:"groups"`
	Findings []Finding     `json:"findings"`
}

// TopicStatus says whether a topic's producers can switch.
type TopicStatus struct {
	Name string `json:"name"`
	// State is "not started", "blocked", "stopped", "stale", "copying", "live", "copied", "finishing" or "finished".
	State   string `json:"state"`
	Safe    bool   `json:"safe"`
	Records int64  `json:"records"`
	// Lag is the number of source offsets that are left to copy.
	Lag     int64  `json:"lag"`
	Deleted int64  `json:"deleted_before_copy"`
	Detail  string `json:"detail"`
}

// GroupStatus says whether a group's consumers can switch.
type GroupStatus struct {
	Name string `json:"name"`
	// State is "active on source", "waiting", "behind", "incomplete", "copied" or "active on target".
	State   string         `json:"state"`
	Safe    bool           `json:"safe"`
	Detail  string         `json:"detail"`
	Offsets []OffsetStatus `json:"offsets"`
}

// OffsetStatus is a group's position in a partition. An offset that is not there is -1.
type OffsetStatus struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Source     int64  `json:"source"`
	Translated int64  `json:"translated"`
	Target     int64  `json:"target"`
}

// Status changes nothing. It watches the source for a while, to find producers that still write.
func (m *Migration) Status(ctx context.Context, watch time.Duration) (*Status, error) {
	if _, _, err := m.open(ctx); err != nil {
		return nil, err
	}
	before, err := m.survey(ctx, m.runsScope())
	if err != nil {
		return nil, err
	}
	if err := m.requireTopics(before.source); err != nil {
		return nil, err
	}
	if err := cluster.Sleep(ctx, watch); err != nil {
		return nil, err
	}
	s, err := m.survey(ctx, before.scope)
	if err != nil {
		return nil, err
	}
	var f findings
	s.report(&f)
	status := &Status{Safe: true, Topics: []TopicStatus{}, Groups: []GroupStatus{}}
	losses := losses{topics: map[string]string{}, starts: map[cluster.Partition]int64{}}
	for _, t := range s.topics {
		topic, err := m.topicStatus(ctx, before, s, t)
		if err != nil {
			return nil, err
		}
		if topic.State == "stopped" || topic.State == "stale" {
			losses.topics[t.name] = topic.State
		}
		if err := m.findExpired(ctx, s, t, losses.starts); err != nil {
			return nil, err
		}
		topic.Deleted = reportDeleted(t, &f)
		status.Topics, status.Safe = append(status.Topics, topic), status.Safe && topic.Safe
	}
	groups, err := m.newGroups(&f).read(ctx, s)
	if err != nil {
		return nil, err
	}
	var names []string
	for _, g := range groups {
		names = append(names, g.name)
		group := g.status()
		if loss := losses.of(g); loss != "" && group.Safe {
			group.State, group.Safe, group.Detail = "incomplete", false, loss
		}
		status.Groups, status.Safe = append(status.Groups, group), status.Safe && group.Safe
	}
	for _, pattern := range unmatched(m.options.Selection.Groups, names) {
		f.add(Error, "groups", "%q matches no group with offsets for the selected topics", pattern)
	}
	status.Findings = f.sorted()
	status.Safe = status.Safe && !slices.ContainsFunc(status.Findings, func(f Finding) bool { return f.Severity == Error })
	return status, nil
}

func (m *Migration) topicStatus(ctx context.Context, before, s *survey, t *topic) (TopicStatus, error) {
	status := TopicStatus{Name: t.name, Lag: s.lag(t)}
	var (
		problem     error
		live, stale bool
	)
	for _, name := range t.source.Partitions() {
		live = live || s.from[name].End != before.from[name].End
		p := t.partition(name)
		if p == nil {
			continue
		}
		status.Records, stale = status.Records+p.Records, stale || p.Stale
		found, err := m.problemOf(ctx, s, t, name)
		if err != nil {
			return status, err
		}
		// Once a topic is finished, its producers are meant to write to the target.
		if found != nil && problem == nil && !(t.state.Finished && s.complete(t) && errors.Is(found, errForeign)) {
			problem = fmt.Errorf("partition %d: %w", name.Index, found)
		}
	}
	switch {
	case t.obstacle != "":
		status.State, status.Detail = "blocked", t.obstacle
	case t.state == nil:
		status.State = "not started"
	case problem != nil:
		status.State, status.Detail = "stopped", problem.Error()
	case stale:
		status.State, status.Detail = "stale", staleKeys
	case live:
		status.State, status.Detail = "live", "producers still write to the source"
	case s.inTransaction(t):
		status.State, status.Detail = "live", "a transaction is open on the source"
	case !s.complete(t):
		status.State = "copying"
	case t.state.Finished && !t.state.Applied:
		status.State, status.Detail = "finishing", "it does not have the source's configs yet; run finish again"
	case t.state.Finished:
		status.State, status.Safe = "finished", true
	default:
		status.State, status.Safe = "copied", true
	}
	return status, nil
}

// problemOf returns why a run would stop a partition, or nil.
func (m *Migration) problemOf(ctx context.Context, s *survey, t *topic, name cluster.Partition) (problem, err error) {
	p, end := t.partition(name), s.to[name].End
	if p.Stopped != "" {
		return errors.New(p.Stopped), nil
	}
	if s.from[name].End < p.Next {
		return errSourceTruncated(s.from[name].End, p.Next), nil
	}
	if problem := lostHead(p, s.to[name]); problem != nil {
		return problem, nil
	}
	if problem, err := sourceReplaced(ctx, m.source, t.sourceRef(name), p, s.from[name].Stable); problem != nil || err != nil {
		return problem, err
	}
	if end < p.End { // a run may have gone on since the survey's bounds
		bounds, err := m.target.Bounds(ctx, []cluster.Partition{name})
		if err != nil {
			return nil, err
		}
		end = min(bounds[name].End, p.End)
	}
	found, err := readTail(ctx, m.target, t.targetRef(name), p, end)
	return found.problem, err
}

// losses is what keeps consumers from reading on the target what they would read on the source.
type losses struct {
	// topics has the states of the topics whose copy is faulty.
	topics map[string]string
	// starts has the target's log start offset where it has deleted records that the source still has.
	starts map[cluster.Partition]int64
}

// of describes a loss that concerns a group, or is empty.
func (l losses) of(g *group) string {
	for _, o := range g.offsets {
		if state := l.topics[o.partition.Topic]; state != "" {
			return fmt.Sprintf("the topic %s is %s", o.partition.Topic, state)
		}
		if start, expired := l.starts[o.partition]; expired && o.target.At < start {
			return fmt.Sprintf("the target has deleted records of %s that it has yet to read, and that the source still has", o.partition)
		}
	}
	return ""
}

func (g *group) status() GroupStatus {
	status := GroupStatus{Name: g.name}
	var differs, earlier, early bool
	for _, o := range g.offsets {
		status.Offsets = append(status.Offsets, OffsetStatus{o.partition.Topic, o.partition.Index, o.source.At, o.translated, o.target.At})
		differs, earlier = differs || !o.inSync(), earlier || o.translated < 0 || o.target.At < o.translated
		early = early || !o.given
	}
	switch {
	case g.active() && g.onSource:
		status.State, status.Detail = "active on target", "it has members on the source too"
	case g.active() && earlier:
		status.State, status.Detail = "active on target", "it is behind its offsets on the source; delete it on the target to get those"
	case g.active() && early:
		status.State, status.Detail = "active on target", "it started before its offsets were copied, and may have skipped records; delete it on the target to get those"
	case g.active():
		status.State, status.Safe = "active on target", true
	case g.onSource:
		status.State, status.Detail = "active on source", "stop its consumers first"
	case g.waitingFor() != "":
		status.State, status.Detail = "waiting", g.waitingFor()
	case differs:
		status.State, status.Detail = "behind", "a run has yet to commit its latest offsets"
	default:
		if status.State, status.Safe = "copied", true; len(g.others) > 0 {
			status.Detail = "it also has offsets for topics that are not selected: " + strings.Join(g.others, ", ")
		}
	}
	return status
}
