package migrate

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Status says whether clients can switch to the target.
type Status struct {
	// Safe says that every topic and group is.
	Safe     bool          `json:"safe"`
	Topics   []TopicStatus `json:"topics"`
	Groups   []GroupStatus `json:"groups"`
	Findings []Finding     `json:"findings"`
	// Unselected counts the source's topics that the status does not cover.
	Unselected int `json:"unselected_topics"`
	// Offsets is the migration's mode.
	Offsets Offsets `json:"offsets"`
	// Diverged says that the source has records or commits that a promoted topic never gets.
	Diverged bool `json:"diverged"`
}

// The steps of a cut-over that Status.Ready knows.
const (
	StepConsumers = "consumers"
	StepFinish    = "finish"
	StepProducers = "producers"
)

// Ready returns nil if it is safe to switch the consumers, to finish, or to start the producers on the target.
func (s *Status) Ready(step string) error {
	blocked := map[Finding]bool{}
	for _, t := range s.Topics {
		blocked[Finding{Error, t.Name, t.Detail}] = true
		complete := t.State == "finished" || step == StepFinish && (t.State == "copied" || t.State == "finishing")
		if step != StepConsumers && !complete {
			return fmt.Errorf("the topic %s is in the state %q", t.Name, t.State)
		}
	}
	for _, g := range s.Groups {
		if step != StepFinish && (!g.Safe || g.needsFinish) || g.blocksFinish {
			return fmt.Errorf("the group %s is in the state %q: %s", g.Name, g.State, g.Detail)
		}
	}
	for _, f := range s.Findings {
		if f.Severity == Error && !blocked[f] { // a topic's error shows in its state, and in those of its groups
			return fmt.Errorf("%s: %s", f.Subject, f.Message)
		}
	}
	return nil
}

// TopicStatus says whether a topic's producers can switch.
type TopicStatus struct {
	Name string `json:"name"`
	// State is "not started", "blocked", "stopped", "stale", "copying", "live", "copied", "finishing", "finished" or "diverged".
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
	// State is "active on source", "waiting", "behind", "incomplete", "copied", "active on target" or "diverged".
	State   string         `json:"state"`
	Safe    bool           `json:"safe"`
	Detail  string         `json:"detail"`
	Offsets []OffsetStatus `json:"offsets"`

	// needsFinish says that it is a Kafka Streams application, and that a topic is unfinished.
	needsFinish bool
	// blocksFinish says that it is active on the source, so that its topics cannot be promoted.
	blocksFinish bool
}

// OffsetStatus is a group's position in a partition. An offset that is not there is -1.
type OffsetStatus struct {
	Topic      string `json:"topic"`
	Partition  int32  `json:"partition"`
	Source     int64  `json:"source"`
	Translated int64  `json:"translated"`
	Target     int64  `json:"target"`
}

// Status changes nothing. It watches the source for a while, to find clients that still write or commit.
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
	gs := m.newGroups(&findings{})
	var earlier []*group
	if watch > 0 {
		if earlier, err = gs.read(ctx, before); err != nil {
			return nil, err
		}
	}
	if err := backoff.Sleep(ctx, watch); err != nil {
		return nil, err
	}
	s, err := m.survey(ctx, before.scope)
	if err != nil {
		return nil, err
	}
	var f findings
	gs.findings = &f
	groups, err := gs.read(ctx, s)
	if err != nil {
		return nil, err
	}
	status := &Status{Topics: []TopicStatus{}, Groups: []GroupStatus{}, Offsets: m.offsets(), Diverged: reportDivergence(s, groups, &f)}
	a, err := m.assessTopics(ctx, before, s, gs, status)
	if err != nil {
		return nil, err
	}
	markCommitting(groups, earlier)
	for _, g := range groups {
		status.Groups = append(status.Groups, a.groupStatus(g))
	}
	if err := m.reportAccess(ctx, s, &f); err != nil {
		return nil, err
	}
	if len(s.topics) == 0 {
		f.add(Error, "topics", "%v", errNoTopics)
	} else {
		s.report(&f)
	}
	reportStreams(s, groups, &f)
	if len(m.options.Selection.Groups) > 0 {
		gs.reportUnmatched(Error)
	} else {
		gs.reportUnmatched(Warning)
	}
	for _, t := range s.source.Topics {
		if !s.scope.topic(t) && (scope{stateTopic: s.scope.stateTopic}).topic(t) {
			status.Unselected++
		}
	}
	status.Findings = f.sorted()
	status.Safe = !HasErrors(status.Findings) && !slices.ContainsFunc(status.Topics, func(t TopicStatus) bool { return !t.Safe }) &&
		!slices.ContainsFunc(status.Groups, func(g GroupStatus) bool { return !g.Safe })
	return status, nil
}

// assessTopics adds the topics to a status, and returns what they mean for the groups.
func (m *Migration) assessTopics(ctx context.Context, before, s *survey, gs *groups, status *Status) (*assessment, error) {
	connect, err := m.connectTopics(ctx, s)
	if err != nil {
		return nil, err
	}
	workers, err := gs.connectWorkers(ctx, s.scope)
	if err != nil {
		return nil, err
	}
	a := &assessment{state: m.state(), connect: connect, faulty: map[string]string{}, starts: map[cluster.Partition]int64{}}
	for _, t := range s.topics {
		topic, err := m.topicStatus(ctx, before, s, t)
		if err != nil {
			return nil, err
		}
		switch {
		case topic.State == "stopped" || topic.State == "stale":
			a.faulty[t.name] = topic.State
		case !topic.Safe || !slices.Contains(connect, t.name):
		case workers != "":
			topic.State, topic.Safe, topic.Detail = "live", false, "the Connect workers of the group "+workers+" still run on the source"
		case topic.State != "finished":
			topic.Safe, topic.Detail = false, s.connectAdvice()
		}
		if err := m.findExpired(ctx, s, t, a.starts); err != nil {
			return nil, err
		}
		topic.Deleted = reportDeleted(t, gs.findings)
		status.Topics = append(status.Topics, topic)
	}
	return a, nil
}

// reportAccess reports ACLs that the target lacks, and a run's errors about ACLs and quotas that still have an effect.
func (m *Migration) reportAccess(ctx context.Context, s *survey, f *findings) error {
	var now findings
	acls, extra, err := m.diffACLs(ctx, s.scope, &now)
	if s.same {
		reportExtraACLs(extra, f)
	}
	if p, stored := m.state().Problems[aclSubject]; stored && (len(acls) > 0 || now.failed(aclSubject)) {
		f.add(Error, aclSubject, "%s", reported(p))
	} else if len(acls) > 0 {
		f.add(Warning, aclSubject, "the target lacks %d of the source's; a run without --skip-acls copies them", len(acls))
	}
	p, stored := m.state().Problems[quotaSubject]
	if err != nil || !stored || p.Temporary && m.unfinished(s.source) {
		return err
	}
	quotas, err := m.missingQuotas(ctx, &now)
	if p.Temporary = false; len(quotas) > 0 || now.failed(quotaSubject) {
		f.add(Error, quotaSubject, "%s", reported(p))
	}
	return err
}

// reported describes a stored problem.
func reported(p state.Problem) string {
	if p.Temporary {
		return "the run is retrying: " + p.Message
	}
	return "the last run reported: " + strings.TrimPrefix(p.Message, "stopped: ")
}

func (m *Migration) topicStatus(ctx context.Context, before, s *survey, t *topic) (TopicStatus, error) {
	status := TopicStatus{Name: t.name, Lag: s.lag(t)}
	var (
		problem     error
		retrying    string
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
		switch stored, exists := m.state().Problems[name.String()]; {
		case !exists || p.Next >= s.from[name].Stable:
		case stored.Temporary:
			retrying = fmt.Sprintf("partition %d: %s", name.Index, reported(stored))
		case problem == nil:
			problem = fmt.Errorf("partition %d: %s", name.Index, reported(stored))
		}
	}
	stored, failed := m.state().Problems[t.name]
	switch {
	case s.divergence(t) != "":
		status.State, status.Detail = "diverged", s.divergence(t)
	case t.obstacle != "":
		status.State, status.Detail = "blocked", t.obstacle
	case problem != nil:
		status.State, status.Detail = "stopped", problem.Error()
	case failed && !s.complete(t):
		status.State, status.Detail = "blocked", reported(stored)
	case t.state == nil:
		status.State = "not started"
	case stale:
		status.State, status.Detail = "stale", staleKeys
	case retrying != "":
		status.State, status.Detail = "copying", retrying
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
	if t.promoted() {
		return nil, nil
	}
	if s.same {
		return mirrorReplaced(ctx, m.source, m.target, t.sourceRef(name), t.targetRef(name), p, s.from[name].Stable)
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
