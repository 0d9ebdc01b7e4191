package assess

import (
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// This file has the verdict on one topic, which says whether its producers can switch to the target. The checks add
// problems to it, and setState then sums those up in the one word that the operator sees.

// Topic says whether a topic's producers can switch.
type Topic struct {
	Name string `json:"name"`
	// State is "not started", "unknown", "blocked", "stopped", "stale", "copying", "live", "copied", "finishing", "finished"
	// or "diverged". A topic is live while the source's is still in use, and stale if its records differ from the source's.
	State   string `json:"state"`
	Safe    bool   `json:"safe"`
	Records int64  `json:"records"`
	// Lag is the number of source offsets that are left to copy, and DeletedBeforeCopy the number that the source
	// deleted before they were copied.
	Lag               int64     `json:"lag"`
	DeletedBeforeCopy int64     `json:"deleted_before_copy"`
	Detail            string    `json:"detail"`
	Problems          []Problem `json:"problems,omitempty"`

	Finished bool `json:"-"`
	// RecordsAsOf is the time up to which the target has all of the source's records. It is zero if that is unknown.
	// SourceEnds are the log end offsets that the source had then.
	RecordsAsOf time.Time `json:"-"`
	SourceEnds  []int64   `json:"-"`
	// CommitsAsOf is the time up to which the target has the topic's commits. It is set only for the promote command,
	// which cannot read the source, and so takes this time from the state.
	CommitsAsOf time.Time `json:"-"`
	// SafeRetention are the retention configs with which the target would delete nothing that the source keeps.
	SafeRetention cluster.Configs `json:"-"`

	// hiddenBySource is true if the source does not describe the topic, and so omits the groups' offsets for it too.
	hiddenBySource bool
	// recordsDiffer is true if a comparison has found records that differ, so that RecordsAsOf must stay zero.
	recordsDiffer bool
	// stored is the topic's entry in the state. A topic that is copied again gets a new entry, so comparing this
	// pointer tells whether two verdicts are about the same copy.
	stored *state.Topic
	// nextMark has the source offsets that the copy must reach before RecordsAsOf advances.
	nextMark *topicMark
	// activity is what the snapshots so far have shown of the topic's producers.
	activity activity
}

// add adds a problem of the whole topic.
func (v *Topic) add(kind Kind, severity Severity, format string, args ...any) {
	v.addProblem(newProblem(kind, severity, v.Name, format, args...))
}

// addFor adds a problem of one partition.
func (v *Topic) addFor(partition cluster.Partition, kind Kind, severity Severity, format string, args ...any) {
	v.addProblem(newProblem(kind, severity, partition.String(), format, args...))
}

func (v *Topic) addProblem(p Problem) { v.Problems = append(v.Problems, p) }

// WhyNotFinish returns the main reason not to finish the topic, if there is one.
func (v *Topic) WhyNotFinish() (p Problem, refused bool) { return v.mainProblem(byPriority) }

// Has reports whether the topic has a problem of one of these kinds that the operator has not accepted.
func (v *Topic) Has(kinds ...Kind) bool {
	_, found := v.mainProblem(kinds)
	return found
}

// mainProblem goes through kinds in order, and returns a problem of the first kind that the topic has. It skips accepted
// problems, and prefers an error to other problems of the same kind.
func (v *Topic) mainProblem(kinds []Kind) (main Problem, found bool) {
	for _, kind := range kinds {
		for _, problem := range v.Problems {
			if problem.Kind != kind || problem.Accepted {
				continue
			}
			moreSevere := problem.Severity == Error && main.Severity != Error
			if !found || moreSevere {
				main, found = problem, true
			}
		}
		if found {
			break
		}
	}
	return main, found
}

// topicsHaving returns the result of Has for every topic, by name. A topic can have a problem for each group, so calling
// Has again for each group would take quadratic time.
func topicsHaving(topics []Topic, kinds ...Kind) map[string]bool {
	has := make(map[string]bool, len(topics))
	for i := range topics {
		has[topics[i].Name] = topics[i].Has(kinds...)
	}
	return has
}

// stateOfKind gives the State of a topic that has a problem of a kind. The first entry that applies counts. Where the
// detail is empty, the messages of those problems become the Detail.
var stateOfKind = []struct {
	kind          Kind
	state, detail string
}{
	{Diverged, "diverged", ""},
	{Recreated, "blocked", ""},
	{Blocked, "blocked", ""},
	{Stopped, "stopped", ""},
	{Stale, "stale", ""},
	{Unknown, "unknown", ""},
	{Retrying, "copying", ""},
	{ProducersActive, "live", "producers still write to the source"},
	{TransactionOpen, "live", "a transaction is open on the source"},
}

// setState derives State, Detail and Safe from the topic's problems.
func (a *assessor) setState(topic *observe.Topic, verdict *Topic) {
	for _, entry := range stateOfKind {
		liveButNotStarted := topic.Stored == nil && entry.state == "live" // its State is "not started"
		if !verdict.Has(entry.kind) || liveButNotStarted {
			continue
		}
		verdict.State, verdict.Detail = entry.state, entry.detail
		if entry.detail == "" {
			verdict.Detail = verdict.describe(entry.kind)
		}
		return
	}
	a.setProgressState(topic, verdict)
}

// setProgressState sets State, Detail and Safe by how far the copy has come, for a topic whose problems do not decide them.
func (a *assessor) setProgressState(topic *observe.Topic, verdict *Topic) {
	isConnectOrRegistryTopic := slices.Contains(a.Snapshot.ConnectTopics, topic.Name)
	workerGroup := a.Snapshot.GroupListing.Value.ActiveConnectGroup // empty unless Kafka Connect runs on the source
	switch {
	case topic.Stored == nil:
		verdict.State = "not started"
	case verdict.Has(RecordsBehind):
		verdict.State = "copying"
	case topic.Stored.Finished && !topic.Stored.FullyFinished: // finish was interrupted
		verdict.State, verdict.Detail = "finishing", "it does not have the source's configs yet; run finish again"
	case isConnectOrRegistryTopic && workerGroup != "":
		verdict.State, verdict.Detail = "live", "the Connect workers of the group "+workerGroup+" still run on the source"
	case topic.Stored.Finished:
		verdict.State, verdict.Safe = "finished", true
	case isConnectOrRegistryTopic: // not safe: Kafka Connect and schema registries cannot start on the target before finish
		verdict.State, verdict.Detail = "copied", ConnectAdvice(a.Snapshot)
	default:
		verdict.State, verdict.Safe = "copied", true
	}
}

// describe joins the messages of the topic's problems of one kind. A message that several partitions have appears once,
// as in "partitions 0, 2: ...".
func (v *Topic) describe(kind Kind) string {
	var messages []string
	partitionsOf := map[string][]string{}
	for _, problem := range v.Problems {
		if problem.Kind != kind {
			continue
		}
		message := strings.TrimPrefix(problem.Message, stoppedPrefix) // the State already says "stopped"
		if !slices.Contains(messages, message) {
			messages = append(messages, message)
		}
		// A partition's subject is "topic/index". The message of Diverged names its partition itself.
		_, index, isPartition := strings.Cut(problem.Subject, "/")
		if isPartition && kind != Diverged {
			partitionsOf[message] = append(partitionsOf[message], index)
		}
	}
	for i, message := range messages {
		if indexes := partitionsOf[message]; len(indexes) == 1 {
			messages[i] = "partition " + indexes[0] + ": " + message
		} else if len(indexes) > 1 {
			messages[i] = "partitions " + strings.Join(indexes, ", ") + ": " + message
		}
	}
	return strings.Join(messages, "; ")
}
