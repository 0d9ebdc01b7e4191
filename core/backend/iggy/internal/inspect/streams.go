package inspect

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// CheckStreams compares the topic map with the server. It names the streams and topics that Kafka
// clients do not see, and the entries that match nothing.
func (i Inspector) CheckStreams(ctx context.Context) {
	if err := errors.Join(i.checkMappedStreams(ctx), i.checkOtherStreams(ctx)); err != nil {
		i.note("the topic map could not be compared with Iggy's streams; check again", zap.Error(err))
	}
}

func (i Inspector) checkMappedStreams(ctx context.Context) error {
	var all []driver.Topic
	var unmapped, hidden, empty []string
	for _, stream := range i.Names.Streams() {
		topics, err := i.Server.Topics(ctx, stream)
		if err != nil && !driver.IsMissing(err) {
			return fmt.Errorf("stream %s: %w", stream, err)
		}
		for _, t := range topics {
			if driver.IsStaged(t.Name) {
				continue
			}
			at := driver.Topic{Stream: stream, Name: t.Name}
			all = append(all, at)
			if _, err := i.Names.KafkaName(at); errors.Is(err, catalog.ErrNotMapped) {
				unmapped = append(unmapped, stream+"/"+t.Name)
			} else if err != nil {
				hidden = append(hidden, stream+"/"+t.Name)
			} else if t.PartitionsCount == 0 {
				empty = append(empty, stream+"/"+t.Name)
			}
		}
	}
	if entries := i.Names.Unmatched(all); entries != nil {
		i.warn("some entries of the topic map match no topic in Iggy; correct them, unless the topics are yet to be created", list("entries", entries))
	}
	if hidden != nil {
		i.warn("some Iggy topics are hidden from Kafka clients, because their Kafka names would be invalid or are mapped elsewhere; give each a name=stream/topic entry in iggy.topic_map", list("hidden_topics", hidden))
	}
	if empty != nil {
		i.note("some Iggy topics are hidden from Kafka clients, because they have no partitions; add one with Iggy's tools, or delete them there", list("topics_without_partitions", empty))
	}
	if unmapped != nil {
		i.note("some topics of mapped streams are not exposed to Kafka clients; add them to iggy.topic_map if they should be", list("unmapped_topics", unmapped))
	}
	return nil
}

func (i Inspector) checkOtherStreams(ctx context.Context) error {
	streams, err := i.Server.StreamNames(ctx)
	if driver.Code(err) == ierror.UnauthorizedCode {
		i.note("the user may not list streams, so those that are not exposed to Kafka clients are unknown; give it the permission read_streams to see them",
			i.ownUser())
		return nil
	}
	used := append(i.Names.Streams(), i.InternalStream)
	if streams = slices.DeleteFunc(streams, func(s string) bool { return slices.Contains(used, s) || catalog.IsBaseStream(s) }); len(streams) > 0 {
		i.note("some Iggy streams are not exposed to Kafka clients; to expose the topics of one, add an entry such as shop.*=shop/* to iggy.topic_map", list("streams", streams))
	}
	return err
}

// list returns a field with the first names in sorted order.
func list(key string, names []string) zap.Field {
	const most = 50
	slices.Sort(names)
	if len(names) > most {
		return zap.String(key, fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most))
	}
	return zap.String(key, strings.Join(names, ", "))
}
