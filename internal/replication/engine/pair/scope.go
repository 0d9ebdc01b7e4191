package pair

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// Selection holds patterns, in which * stands for any characters. Without a pattern to include, everything is included.
type Selection = state.Selection

// Scope decides which topics and groups an operation covers.
type Scope struct {
	Selection
	stateTopic string
	same       bool // the migration keeps the same offsets
	// earlier are topics of earlier runs, which are covered whatever the patterns say.
	earlier map[string]*state.Topic
}

// ScopeOfOptions returns what the options select. That depends on the mode, so the state must have been read.
func (p *Pair) ScopeOfOptions() Scope {
	return Scope{Selection: p.Options.Selection, stateTopic: p.Options.StateTopic, same: p.SameOffsets()}
}

// RunsScope returns the scope of a command that follows up on earlier runs. If the options have no topic patterns, it
// covers all copied topics and what the last run has selected, without those that the options exclude. If they have no
// group patterns, it likewise takes the last run's.
func (p *Pair) RunsScope() Scope {
	s, last := p.ScopeOfOptions(), p.State().Claim.Selection
	if len(s.TopicPatterns) == 0 {
		s.earlier = maps.Clone(p.State().Topics)
		maps.DeleteFunc(s.earlier, func(name string, _ *state.Topic) bool { return !Selected(nil, s.ExcludeTopics, name) })
		s.TopicPatterns, s.ExcludeTopics = last.TopicPatterns, slices.Concat(s.ExcludeTopics, last.ExcludeTopics)
	}
	if len(s.GroupPatterns) == 0 {
		s.GroupPatterns, s.ExcludeGroups = last.GroupPatterns, slices.Concat(s.ExcludeGroups, last.ExcludeGroups)
	}
	return s
}

// SystemPrefix begins the names of topics that brokers and hosted services keep for themselves.
const SystemPrefix = "__"

// brokerTopics are patterns of the topics that brokers and hosted services are known to keep for themselves.
var brokerTopics = []string{
	"__consumer_offsets", "__transaction_state", "__share_group_state", "__cluster_metadata", "__remote_log_metadata",
	"__amazon_msk_canary*", "__redpanda.*", DefaultStateTopic,
}

// system reports whether a topic is left out unless a pattern with SystemPrefix selects it. With translated offsets,
// that applies to every topic with that prefix. With the same offsets, it applies only to brokerTopics, because the
// copy may be a replica, which must have every topic of an application, whatever its name.
func (s Scope) system(name string) bool {
	return strings.HasPrefix(name, SystemPrefix) && (!s.same || Selected(brokerTopics, nil, name))
}

// Exclusions describes what is not copied on purpose, such as "the topic logs" or "the ACLs". It omits the internal
// topics that every cluster has.
func (s Scope) Exclusions(source cluster.Metadata, o Options) (items []string) {
	for name, t := range source.Topics {
		if !s.CoversTopic(t) && !t.Internal && name != s.stateTopic && name != DefaultStateTopic {
			items = append(items, replicastatus.ExcludedTopic(name).Phrase)
		}
	}
	slices.Sort(items)
	if len(s.GroupPatterns) > 0 {
		items = append(items, "the groups other than "+strings.Join(s.GroupPatterns, " and "))
	}
	for _, pattern := range s.ExcludeGroups {
		items = append(items, "the groups that match "+pattern)
	}
	if o.SkipACLs {
		items = append(items, state.ExcludedACLs)
	}
	if o.SkipQuotas {
		items = append(items, state.ExcludedQuotas)
	}
	return items
}

// CoversTopic reports whether a topic is covered.
func (s Scope) CoversTopic(t cluster.Topic) bool {
	if t.Internal || t.Name == s.stateTopic {
		return false
	}
	if s.earlier[t.Name] != nil {
		return true
	}
	selectsOnPurpose := func(pattern string) bool { return strings.HasPrefix(pattern, SystemPrefix) && Match(pattern, t.Name) }
	if s.system(t.Name) && !slices.ContainsFunc(s.TopicPatterns, selectsOnPurpose) {
		return false
	}
	return s.selectsTopic(t.Name)
}

// selectsTopic reports whether the patterns select a topic. A topic brings its default dead-letter topic along.
func (s Scope) selectsTopic(name string) bool {
	if Selected(s.TopicPatterns, s.ExcludeTopics, name) {
		return true
	}
	source, isDefault := topicname.SourceOfDeadLetters(name)
	if !isDefault || !Selected(nil, s.ExcludeTopics, name) {
		return false
	}
	namesSource := func(pattern string) bool { return topicname.DeadLetters(pattern) == name } // even if that is shortened
	return Selected(s.TopicPatterns, s.ExcludeTopics, source) || slices.ContainsFunc(s.TopicPatterns, namesSource)
}

// CoversGroup reports whether a group is covered. A share group brings the bookmarks of its dead letters along, but only
// with the same offsets, because a letter names its job by the offset.
func (s Scope) CoversGroup(name string) bool {
	if owner, topic, isBookmark := failedjobs.OwnerOfBookmarks(name); isBookmark {
		return s.same && s.CoversTopicName(topic) && Selected(s.GroupPatterns, s.ExcludeGroups, owner)
	}
	return Selected(s.GroupPatterns, s.ExcludeGroups, name)
}

// CoversTopicName reports whether the patterns or an earlier run select a name, even that of a system topic.
func (s Scope) CoversTopicName(topic string) bool {
	return s.selectsTopic(topic) || s.earlier[topic] != nil
}

// Omits reports whether the operator's selection leaves out a topic that would otherwise be covered.
func (s Scope) Omits(t cluster.Topic) bool {
	return !s.CoversTopic(t) && Scope{stateTopic: s.stateTopic, same: s.same}.CoversTopic(t)
}

// LiteralNames returns the patterns that name exactly one topic or group.
func LiteralNames(patterns []string) []string {
	return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool { return strings.Contains(pattern, "*") })
}

// Selected reports whether a name matches an include pattern, if there are any, and no exclude pattern.
func Selected(include, exclude []string, name string) bool {
	matches := func(pattern string) bool { return Match(pattern, name) }
	return (len(include) == 0 || slices.ContainsFunc(include, matches)) && !slices.ContainsFunc(exclude, matches)
}

// Match reports whether a name matches a pattern.
func Match(pattern, name string) bool {
	parts := strings.Split(pattern, "*")
	rest, ok := strings.CutPrefix(name, parts[0])
	if !ok || len(parts) == 1 {
		return ok && rest == ""
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, rest, ok = strings.Cut(rest, part); !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}

// RequireTopics returns an error if a topic pattern of the options selects nothing, so that a typo is no success.
func (p *Pair) RequireTopics(source cluster.Metadata) error {
	var names []string
	for name, t := range source.Topics {
		if p.ScopeOfOptions().CoversTopic(t) {
			names = append(names, name)
		}
	}
	if patterns := UnmatchedPatterns(p.Options.Selection.TopicPatterns, names); len(patterns) > 0 {
		return fmt.Errorf("%q matches no topic of the source that can be copied", patterns[0])
	}
	return nil
}

// ErrNoTopics keeps status and verify from reporting success when they have checked no topic.
var ErrNoTopics = errors.New("no topic of the source is selected; a topic without the permission DESCRIBE is invisible")

// UnmatchedPatterns returns the patterns that match none of the names.
func UnmatchedPatterns(patterns, names []string) []string {
	return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return Match(pattern, name) })
	})
}
