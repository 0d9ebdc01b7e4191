package assess

import (
	"slices"

	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
)

// holdLettersWithTheirJobs keeps a dead-letter topic a mirror for as long as a topic of its jobs cannot be finished. Workers
// may still fail such jobs on the source, and nothing would copy their letters to a promoted topic.
func (a *assessor) holdLettersWithTheirJobs() {
	if !a.Snapshot.SameOffsets {
		return
	}
	namedTopics := a.letterTopicsByJobTopic()
	for _, topic := range a.Snapshot.Topics {
		if _, refused := a.topicVerdicts[topic.Name].WhyNotFinish(); !refused || topic.Finished() {
			continue
		}
		for _, name := range append(namedTopics[topic.Name], topicname.DeadLetters(topic.Name)) {
			if letters := a.topicVerdicts[name]; letters != nil && !letters.Finished && !letters.Has(CommitsBehind) {
				letters.add(CommitsBehind, silent, "it has the dead letters of %s, which cannot be finished yet", topic.Name)
			}
		}
	}
}

// letterTopicsByJobTopic returns the topics in which share groups have bookmarks, by the topic of their jobs.
func (a *assessor) letterTopicsByJobTopic() map[string][]string {
	found := map[string][]string{}
	for _, group := range a.Snapshot.Groups {
		_, jobs, isBookmark := failedjobs.OwnerOfBookmarks(group.Name)
		if !isBookmark {
			continue
		}
		for _, o := range group.Offsets {
			found[jobs] = append(found[jobs], o.Partition.Topic)
		}
	}
	return found
}

// foldBookmarks makes the verdict on each group of bookmarks a part of that on its share group, which is the one that an
// operator knows. verdicts has one entry for each of groups.
func foldBookmarks(groups []*observe.Group, verdicts []Group) []Group {
	indexOf := make(map[*observe.Group]int, len(groups))
	for i, group := range groups {
		indexOf[group] = i
	}
	folded := map[string]bool{}
	for i, group := range groups {
		if group.Bookmarks == nil {
			continue
		}
		own := verdicts[i]
		at, hasOwner := indexOf[group.Bookmarks.Owner]
		folded[own.Name] = hasOwner || own.Safe && len(own.Problems) == 0
		if !hasOwner {
			continue
		}
		owner := &verdicts[at]
		owner.Problems = append(owner.Problems, own.Problems...)
		if !own.Safe && (owner.Safe || !group.Known()) {
			owner.markUnsafe(own.State, "for its dead letters: "+own.Detail)
		}
	}
	return slices.DeleteFunc(verdicts, func(g Group) bool { return folded[g.Name] })
}
