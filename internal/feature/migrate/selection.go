package migrate

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// Selection holds patterns, in which * stands for any characters. No include pattern includes all.
type Selection = state.Selection

// scope decides which topics and groups an operation covers.
type scope struct {
	Selection
	stateTopic string
	// earlier are topics of earlier runs, which are covered whatever the patterns say.
	earlier map[string]*state.Topic
}

// givenScope is what the options select.
func (m *Migration) givenScope() scope {
	return scope{Selection: m.options.Selection, stateTopic: m.options.StateTopic}
}

// runsScope is what the options select, or else what the runs have selected. Exclusions alone narrow that.
func (m *Migration) runsScope() scope {
	s, last := m.givenScope(), m.state().Claim.Selection
	if len(s.Topics) == 0 {
		s.earlier = maps.Clone(m.state().Topics)
		maps.DeleteFunc(s.earlier, func(name string, _ *state.Topic) bool { return !selected(nil, s.ExcludeTopics, name) })
		s.Topics, s.ExcludeTopics = last.Topics, slices.Concat(s.ExcludeTopics, last.ExcludeTopics)
	}
	if len(s.Groups) == 0 {
		s.Groups, s.ExcludeGroups = last.Groups, slices.Concat(s.ExcludeGroups, last.ExcludeGroups)
	}
	return s
}

// systemPrefix begins the names of topics that brokers and hosted services keep for themselves.
const systemPrefix = "__"

func (s scope) topic(t cluster.Topic) bool {
	if t.Internal || t.Name == s.stateTopic {
		return false
	}
	if s.earlier[t.Name] != nil {
		return true
	}
	if strings.HasPrefix(t.Name, systemPrefix) && !slices.ContainsFunc(s.Topics, func(pattern string) bool {
		return strings.HasPrefix(pattern, systemPrefix) && match(pattern, t.Name)
	}) {
		return false
	}
	return selected(s.Topics, s.ExcludeTopics, t.Name)
}

func (s scope) group(name string) bool { return selected(s.Groups, s.ExcludeGroups, name) }

func selected(include, exclude []string, name string) bool {
	matches := func(pattern string) bool { return match(pattern, name) }
	return (len(include) == 0 || slices.ContainsFunc(include, matches)) && !slices.ContainsFunc(exclude, matches)
}

func match(pattern, name string) bool {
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

// requireTopics returns an error if a topic pattern of the options selects nothing, so that a typo is no success.
func (m *Migration) requireTopics(source cluster.Metadata) error {
	var names []string
	for name, t := range source.Topics {
		if m.givenScope().topic(t) {
			names = append(names, name)
		}
	}
	if patterns := unmatched(m.options.Selection.Topics, names); len(patterns) > 0 {
		return fmt.Errorf("%q matches no topic of the source that can be copied", patterns[0])
	}
	return nil
}

// errNoTopics keeps status and verify from approving of nothing.
var errNoTopics = errors.New("no topic of the source is selected; a topic without the permission DESCRIBE is invisible")

// unmatched returns the patterns that match none of the names.
func unmatched(patterns, names []string) []string {
	return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
		return slices.ContainsFunc(names, func(name string) bool { return match(pattern, name) })
	})
}
