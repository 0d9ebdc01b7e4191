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
// a schema registry's topic. connectKey matches the keys in Connect's topics, such as "connector-x" or `["x",{...}]`.
var (
	connectTopic = regexp.MustCompile(`(?i)(connect|mm2).*(config|offset|status)|^_schemas$`)
	connectKey   = regexp.MustCompile(`^(session-key$|connector-|status-(connector|task|topic)-|\["[^"]+", ?\{)`)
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
	for _, name := range names {
		configsKnown := described[name].Err == nil
		if configsKnown && !described[name].Effective.Compacts() {
			continue
		}
		recognized := connectTopic.MatchString(name)
		if configsKnown && !recognized {
			recognized, err = o.hasConnectKeys(ctx, snapshot.SourceMetadata.Topics[name])
			if cluster.IsFatal(ctx, err) {
				return err
			}
		}
		if recognized {
			snapshot.ConnectTopics = append(snapshot.ConnectTopics, name)
		}
	}
	return nil
}

// hasConnectKeys reports whether one of the first 20 records of a topic has a key of Kafka Connect.
func (o *Observer) hasConnectKeys(ctx context.Context, topic cluster.Topic) (found bool, err error) {
	bounds, err := o.source.Bounds(ctx, topic.Partitions())
	recordsLeft := 20
	for _, name := range topic.Partitions() {
		if err != nil || found || recordsLeft == 0 {
			break
		}
		from := cluster.Read{Ref: cluster.Ref{Partition: name}, Offset: bounds[name].Start}
		err = o.source.ScanFew(ctx, from, bounds[name].LastStable, func(r *cluster.Record) bool {
			found = connectKey.Match(r.Key)
			recordsLeft--
			return !found && recordsLeft > 0
		})
	}
	return found, err
}

// checkpointKey matches the keys in Connect's offset topic: a JSON array of a connector's name and its place in the
// external system, such as `["x",{"file":"a"}]`, with or without the JSON converter's envelope.
var checkpointKey = regexp.MustCompile(`^(\{"schema":null,"payload":)?\["[^"]+", ?(\{|null\])`)

// IsConnectCheckpoint reports whether a record of a compacted topic says how far a source connector of Kafka Connect has
// read its external system.
func IsConnectCheckpoint(r *cluster.Record) bool { return checkpointKey.Match(r.Key) }
