package assess

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// This file checks what a group needs on the target beside its offsets: the records that it has yet to read, and the
// topics in which Kafka Streams or Kafka Connect keep its state.

// checkNeeds is for a group whose own offsets are safe. It checks what else the group needs on the target.
func (a *assessor) checkNeeds(group *observe.Group, verdict *Group) {
	why := a.whyIncomplete(group)
	switch {
	case why != "":
		verdict.markUnsafe("incomplete", why)
	case group.ActiveOnTarget():
		return // it has switched already
	case len(group.UnselectedTopics) > 0:
		unselected := strings.Join(group.UnselectedTopics, ", ")
		verdict.markUnsafe("incomplete", "it also has offsets for topics that are not selected: "+unselected)
	case strings.HasPrefix(group.Name, sinkPrefix) && a.needsUnfinishedTopic(group, a.Snapshot.ConnectTopics):
		// Connect's workers cannot use their internal topics on the target until those are finished.
		verdict.markUnsafe("waiting", "it is a sink connector of Kafka Connect; start the workers on the target after finish")
	case group.IsStreamsApp:
		// The names of an application's internal topics begin with that of its group.
		isUnrelated := func(topic string) bool { return !strings.HasPrefix(topic, group.Name+"-") }
		internalTopics := slices.DeleteFunc(slices.Collect(maps.Keys(a.Snapshot.State.Topics)), isUnrelated)
		verdict.needsFinish = a.needsUnfinishedTopic(group, internalTopics) // if so, it cannot switch yet
		verdict.Detail = "Kafka Streams: start it after finish"
		if !a.Snapshot.SameOffsets {
			verdict.Detail += ", and without its local state"
		}
	case group.Share != nil:
		a.judgeJobs(group, verdict)
	}
}

// whyIncomplete returns why a group might not find on the target all its records or state, or "".
func (a *assessor) whyIncomplete(group *observe.Group) string {
	// The source omits the commits for a topic that it does not describe, so any group may have some.
	if len(a.hiddenTopics) > 0 {
		return "the source hides any offsets that it has for " + strings.Join(a.hiddenTopics, ", ")
	}
	neededTopics := slices.Clone(group.Changelogs) // the topics with its state, if it uses Kafka Streams
	for _, name := range group.Changelogs {
		if a.Snapshot.State.Topics[name] == nil {
			return fmt.Sprintf("its state is in the topic %s, which no run has copied", name)
		}
	}
	for _, offset := range group.Offsets {
		partition := a.Snapshot.Partition(offset.Partition)
		targetDeletedEarly := partition != nil && partition.TargetDeletedBelow > 0 // the source still has those records
		if targetDeletedEarly && offset.Target.At < partition.TargetDeletedBelow {
			return fmt.Sprintf("the target has deleted records of %s that it has yet to read, and that the source still has",
				offset.Partition)
		}
		neededTopics = append(neededTopics, offset.Partition.Topic)
	}
	// If the source has deleted and recreated a topic, it has dropped the group's offsets for it, so the loop above
	// misses that topic. The group still depends on it if its old offsets were copied to the target.
	for _, topic := range a.recreatedTopics {
		if topic.HasCopiedCommitsOf(group.Name) {
			neededTopics = append(neededTopics, topic.Name)
		}
	}
	for _, name := range neededTopics {
		if a.unreliableTopics[name] { // recreated, stopped, stale or unknown
			return fmt.Sprintf("the topic %s is %s", name, a.topicVerdicts[name].State)
		}
	}
	return ""
}

// needsUnfinishedTopic reports whether a topic that the group reads, or one of its internal topics, is not finished.
// A topic counts as finished here only once it is open to producers and also has the source's configs.
func (a *assessor) needsUnfinishedTopic(group *observe.Group, internalTopics []string) bool {
	pending := func(name string) bool {
		return a.Snapshot.State.Topics[name] == nil || !a.Snapshot.State.Topics[name].FullyFinished
	}
	inPendingTopic := func(o observe.Offset) bool { return pending(o.Partition.Topic) }
	return slices.ContainsFunc(internalTopics, pending) || slices.ContainsFunc(group.Offsets, inPendingTopic)
}
