package migrate

import (
	"cmp"
	"context"
	"encoding/base64"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
)

// This file recognizes applications that need more than their records and offsets.

const streamsAdvice = "stop all instances, run finish, and delete the local state of every instance (its directory in state.dir) before you " +
	"start it on the target; local state holds offsets of the source, and silently gives wrong results"

func isStreamsTopic(name string) bool {
	return strings.HasSuffix(name, "-changelog") || strings.HasSuffix(name, "-repartition")
}

// isStreams recognizes Kafka Streams by its group type, its internal topics, or its commit metadata:
// a version, the stream time, and in version 2 a list.
func isStreams(s *survey, listed kadm.ListedGroup, g *group) bool {
	for name := range s.source.Topics {
		if strings.HasPrefix(name, g.name+"-") && isStreamsTopic(name) {
			return true
		}
	}
	return strings.EqualFold(listed.GroupType, "streams") || slices.ContainsFunc(g.offsets, func(o groupOffset) bool {
		metadata, err := base64.StdEncoding.DecodeString(o.source.Metadata)
		return err == nil && len(metadata) >= 9 && (metadata[0] == 1 && len(metadata) == 9 || metadata[0] == 2)
	})
}

// changelogsOf returns the changelog topics whose longest prefix among the groups is the given one.
func changelogsOf(s *survey, listed kadm.ListedGroups, group string) (topics []string) {
	for name := range s.source.Topics {
		if strings.HasSuffix(name, "-changelog") && strings.HasPrefix(name, group+"-") &&
			!slices.ContainsFunc(listed.Groups(), func(other string) bool { return len(other) > len(group) && strings.HasPrefix(name, other+"-") }) {
			topics = append(topics, name)
		}
	}
	slices.Sort(topics)
	return topics
}

// reportStreams says how to move each Kafka Streams application. It reports the topics of one whose group is not among the given.
func reportStreams(s *survey, groups []*group, f *findings) {
	if s.same { // its local state stays valid
		return
	}
	for _, g := range groups {
		if g.streams {
			f.add(Warning, g.subject(), "it is a Kafka Streams application: "+streamsAdvice)
		}
	}
	for _, t := range s.topics {
		if isStreamsTopic(t.name) && !slices.ContainsFunc(groups, func(g *group) bool { return strings.HasPrefix(t.name, g.name+"-") }) {
			f.add(Warning, t.name, "it seems to belong to a Kafka Streams application: "+streamsAdvice)
		}
	}
}

const (
	connectAdvice = "Kafka Connect and schema registries refuse their topics until these are compacted; start them on the target after finish"
	// connectMirrorAdvice takes its place for mirrors, which are compacted from the start.
	connectMirrorAdvice = "Kafka Connect and schema registries write to their topics when they start; start them on the target after finish"
	// sinkPrefix begins the group name of a sink connector.
	sinkPrefix = "connect-"
)

func (s *survey) connectAdvice() string {
	if s.same {
		return connectMirrorAdvice
	}
	return connectAdvice
}

// The usual names of Connect's config, offset and status topics, and the keys in them.
var (
	connectTopic = regexp.MustCompile(`(?i)(connect|mm2).*(config|offset|status)|^_schemas$`)
	connectKey   = regexp.MustCompile(`^(session-key$|connector-|status-(connector|task|topic)-|\["[^"]+", ?\{)`)
)

// connectTopics returns the internal topics of Kafka Connect and of schema registries, among those
// that are selected or that a run has copied.
func (m *Migration) connectTopics(ctx context.Context, s *survey) (found []string, err error) {
	names := slices.DeleteFunc(slices.Sorted(maps.Keys(s.source.Topics)), func(name string) bool {
		return isStreamsTopic(name) || !s.scope.topic(s.source.Topics[name]) && m.state().Topics[name] == nil
	})
	for chunk := range slices.Chunk(names, topicsPerRequest) {
		var described kadm.ResourceConfigs
		if err := m.source.Retry(ctx, func() (err error) {
			described, err = m.source.Admin.DescribeTopicConfigs(ctx, chunk...)
			return err
		}); fatal(ctx, err) {
			return nil, err
		}
		for _, name := range chunk {
			c, err := described.On(name, nil)
			known := cmp.Or(err, c.Err) == nil
			if known && !valuesOf(c).cleanup().compacts {
				continue
			}
			is := connectTopic.MatchString(name)
			if known && !is {
				if is, err = m.hasConnectKeys(ctx, s.source.Topics[name]); fatal(ctx, err) {
					return nil, err
				}
			}
			if is {
				found = append(found, name)
			}
		}
	}
	return found, nil
}

const topicsPerRequest = 200

// hasConnectKeys looks at the first records of a topic.
func (m *Migration) hasConnectKeys(ctx context.Context, t cluster.Topic) (found bool, err error) {
	bounds, err := m.source.Bounds(ctx, t.Partitions())
	left := 20
	for _, name := range t.Partitions() {
		if err != nil || found || left == 0 {
			break
		}
		err = m.source.Sample(ctx, cluster.Read{Ref: cluster.Ref{Partition: name}, Offset: bounds[name].Start}, bounds[name].Stable, func(r *cluster.Record) bool {
			found, left = connectKey.Match(r.Key), left-1
			return !found && left > 0
		})
	}
	return found, err
}

// connectWorkers returns the name of a selected group of Connect workers that runs on the source, or nothing.
func (gs *groups) connectWorkers(ctx context.Context, s scope) (string, error) {
	names := slices.DeleteFunc(gs.listed.Groups(), func(name string) bool { return gs.listed[name].ProtocolType != "connect" || !s.group(name) })
	running, err := withMembers(ctx, gs.source, gs.listed, names)
	if i := slices.IndexFunc(names, func(name string) bool { return running[name] }); i >= 0 {
		return names[i], nil
	}
	return "", err
}
