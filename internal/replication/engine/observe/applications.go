package observe

import (
	"context"
	"encoding/base64"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file recognizes Kafka Streams, Kafka Connect and schema registries by their names and their data. These
// applications keep state in topics of their own, so package assess gives them stricter rules for moving to the target.

// IsStreamsTopic reports whether a name is that of an internal topic of Kafka Streams.
func IsStreamsTopic(name string) bool {
	return strings.HasSuffix(name, "-changelog") || strings.HasSuffix(name, "-repartition")
}

// isStreams reports whether a group is a Kafka Streams application, judging by its internal topics, its group type,
// or the metadata of its commits. listed is the group's entry in the source's response to ListGroups.
func isStreams(snapshot *Snapshot, listed kadm.ListedGroup, group *Group) bool {
	for name := range snapshot.SourceMetadata.Topics {
		if strings.HasPrefix(name, group.Name+"-") && IsStreamsTopic(name) {
			return true
		}
	}
	return strings.EqualFold(listed.GroupType, "streams") || slices.ContainsFunc(group.Offsets, hasStreamsMetadata)
}

// hasStreamsMetadata reports whether the source's commit has the metadata of Kafka Streams. That is Base64 of a version
// byte and an 8-byte stream time. Version 1 ends there, and version 2 has more data.
func hasStreamsMetadata(offset Offset) bool {
	const headerSize = 1 + 8
	metadata, err := base64.StdEncoding.DecodeString(offset.Source.Metadata)
	if err != nil || len(metadata) < headerSize {
		return false
	}
	version := metadata[0]
	return version == 2 || (version == 1 && len(metadata) == headerSize)
}

// changelogsOf returns a group's changelog topics, whose names begin with the group's. If the groups "app" and
// "app-eu" both match a topic, it belongs to the longer name.
func changelogsOf(snapshot *Snapshot, allGroups kadm.ListedGroups, group string) (topics []string) {
	for name := range snapshot.SourceMetadata.Topics {
		if !strings.HasSuffix(name, "-changelog") || !strings.HasPrefix(name, group+"-") {
			continue
		}
		matchesBetter := func(other string) bool { return len(other) > len(group) && strings.HasPrefix(name, other+"-") }
		if !slices.ContainsFunc(allGroups.Groups(), matchesBetter) {
			topics = append(topics, name)
		}
	}
	slices.Sort(topics)
	return topics
}

// connectTopic matches the usual names of the config, offset and status topics of Connect and MirrorMaker 2, and that of
// a schema registry's topic. connectKey matches the keys in Connect's config and status topics, such as "connector-x".
var (
	connectTopic = regexp.MustCompile(`(?i)(connect|mm2).*(config|offset|status)|^_schemas$`)
	connectKey   = regexp.MustCompile(`^(session-key$|connector-|status-(connector|task|topic)-)`)
)

// AddConnectTopics sets ConnectTopics to the internal topics of Kafka Connect and of schema registries. Such a topic is
// compacted, and has a typical name or typical keys. If a topic's configs cannot be read, its name alone decides.
func (o *Observer) AddConnectTopics(ctx context.Context, snapshot *Snapshot) error {
	names := slices.Sorted(maps.Keys(snapshot.SourceMetadata.Topics))
	names = slices.DeleteFunc(names, func(name string) bool {
		selectedOrCopied := snapshot.Topic(name) != nil || snapshot.State.Topics[name] != nil
		return !selectedOrCopied || IsStreamsTopic(name)
	})
	described, err := o.source.Describe(ctx, kmsg.ConfigResourceTypeTopic, names, "cleanup.policy")
	if err != nil {
		return err
	}
	var undecided []cluster.Partition
	for _, name := range names {
		configsKnown := described[name].Err == nil
		switch {
		case configsKnown && !described[name].Effective.Compacts():
		case connectTopic.MatchString(name):
			snapshot.ConnectTopics = append(snapshot.ConnectTopics, name)
		case configsKnown:
			undecided = append(undecided, snapshot.SourceMetadata.Topics[name].Partitions()...)
		}
	}
	byKeys, err := o.topicsWithConnectKeys(ctx, undecided)
	snapshot.ConnectTopics = append(snapshot.ConnectTopics, byKeys...)
	slices.Sort(snapshot.ConnectTopics)
	return err
}

// topicsWithConnectKeys returns the topics in which one of the first 20 records has a key of Kafka Connect. Each round
// reads the next partition of every topic that is still undecided. Its error is fatal.
func (o *Observer) topicsWithConnectKeys(ctx context.Context, partitions []cluster.Partition) ([]string, error) {
	const sampledRecords = 20
	bounds, _, err := o.source.BoundsOrErrors(ctx, partitions)
	if err != nil {
		return nil, err
	}
	found, readCounts := map[string]bool{}, map[string]int{}
	decided := func(topic string) bool { return found[topic] || readCounts[topic] == sampledRecords }
	for len(partitions) > 0 {
		var (
			ranges []cluster.Range
			later  []cluster.Partition
		)
		for _, p := range partitions {
			switch {
			case decided(p.Topic) || bounds[p].Start >= bounds[p].LastStable:
			case len(ranges) > 0 && ranges[len(ranges)-1].From.Topic == p.Topic:
				later = append(later, p)
			default:
				from := cluster.Read{Ref: cluster.Ref{Partition: p}, Offset: bounds[p].Start}
				ranges = append(ranges, cluster.Range{From: from, End: bounds[p].LastStable, Visit: func(r *cluster.Record) bool {
					readCounts[p.Topic]++
					if connectKey.Match(r.Key) || IsConnectCheckpoint(r) {
						found[p.Topic] = true
					}
					return !decided(p.Topic)
				}})
			}
		}
		for i, err := range o.source.ScanEach(ctx, ranges, cluster.Committed) {
			if cluster.IsFatal(ctx, err) {
				return nil, err
			}
			if err != nil { // give up on the topic, because each of its partitions may take the whole retry limit
				readCounts[ranges[i].From.Topic] = sampledRecords
			}
		}
		partitions = later
	}
	return slices.Collect(maps.Keys(found)), nil
}

// checkpointKey matches the keys in Connect's offset topic: a JSON array of a connector's name and its place in the
// external system, such as `["x",{"file":"a"}]`, with or without the JSON converter's envelope.
var checkpointKey = regexp.MustCompile(`^(\{"schema":null,"payload":)?\["[^"]+", ?(\{|null\])`)

// IsConnectCheckpoint reports whether a record of a compacted topic says how far a source connector of Kafka Connect has
// read its external system.
func IsConnectCheckpoint(r *cluster.Record) bool { return checkpointKey.Match(r.Key) }
