package inspect

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// survey holds the topics that CheckTopics names.
type survey struct{ unmanaged, hidden, enveloped []string }

// CheckTopics names the topics whose retention and compaction the gateway does not apply, and
// those that look different to native clients: Iggy stores records that Kafka clients do not
// see, or envelopes. It reads the journal, so it is for use outside the gateway that owns it.
// It also checks the durability of the journal's own topic.
func (i Inspector) CheckTopics(ctx context.Context) {
	i.checkJournal(ctx)
	found, err := i.surveyTopics(ctx)
	switch {
	case errors.Is(err, journal.ErrNoJournal):
	case err != nil:
		i.note("the retention, compaction and envelopes of topics could not be checked; check again", zap.Error(err))
	}
	i.noteUnmanaged(found.unmanaged)
	if found.hidden != nil {
		i.note("records that compaction, retention or DeleteRecords hide from Kafka clients are still on Iggy's disk and visible to native clients; docs/iggy.md says when they are deleted",
			zap.String("hidden", strings.Join(found.hidden, ", ")))
	}
	if found.enveloped != nil {
		i.note("native Iggy clients get a binary envelope instead of the value of some records, which had an empty or long key, or an empty, long or repeated header; Kafka clients are not affected, and docs/iggy.md tells native clients how to decode it",
			zap.String("topics_with_envelopes", strings.Join(found.enveloped, ", ")))
	}
}

func (i Inspector) noteUnmanaged(topics []string) {
	if topics != nil {
		i.note("some topics were created by an earlier release or a native client, so the gateway does not compact them, and only Iggy's own cleaner, if enabled, applies their retention to whole segments; set retention.ms, retention.bytes or cleanup.policy with a Kafka client to have the gateway apply them",
			zap.String("topics", strings.Join(topics, ", ")))
	}
}

func (i Inspector) surveyTopics(ctx context.Context) (found survey, err error) {
	view, err := journal.Read(ctx, i.Server, i.InternalStream)
	if err != nil {
		return survey{}, err
	}
	entries, err := metastore.ReadTopicEntries(view)
	if err != nil {
		return survey{}, err
	}
	if err := i.reportKept(ctx, view); err != nil {
		return survey{}, err
	}
	for _, stream := range i.Names.Streams() {
		topics, err := i.Server.Topics(ctx, stream)
		if err != nil && !driver.IsMissing(err) {
			return survey{}, err
		}
		for _, t := range topics {
			at := driver.Topic{Stream: stream, Name: t.Name}
			name, err := i.Names.KafkaName(at)
			if err != nil {
				continue // Kafka clients do not see it
			}
			// A topic without an entry has the zero id, under which nothing is stored.
			id := entries[metastore.Slot{Stream: stream, Number: t.Id}].ID
			if _, managed := view.Get(metastore.TopicKey(metastore.KeyManaged, id)); !managed {
				found.unmanaged = append(found.unmanaged, name)
			}
			if _, ok := view.Get(metastore.TopicKey(metastore.KeyEnvelopes, id)); ok {
				found.enveloped = append(found.enveloped, name)
			}
			count, err := i.countHidden(ctx, view, at, backend.Partition{Topic: id})
			if err != nil {
				return survey{}, err
			}
			if count = min(count, t.MessagesCount); count > 0 {
				size := float64(t.Size) * float64(count) / float64(t.MessagesCount) / (1 << 20)
				found.hidden = append(found.hidden, fmt.Sprintf("%s: %d of %d records or about %.1f MiB", name, count, t.MessagesCount, size))
			}
		}
	}
	return found, nil
}

// countHidden returns how many stored messages of a topic are hidden.
func (i Inspector) countHidden(ctx context.Context, view journal.View, at driver.Topic, p backend.Partition) (count uint64, err error) {
	if !hasKeys(view, metastore.TopicKey(metastore.KeyStart, p.Topic)) && !hasKeys(view, metastore.TopicKey(metastore.KeyCompacted, p.Topic)) {
		return 0, nil
	}
	details, err := i.Server.Topic(ctx, at)
	if err != nil {
		return 0, err
	}
	for _, d := range details.Partitions {
		if d.MessagesCount == 0 {
			continue
		}
		p.Index = int32(d.Id)
		// The gateway ignores corrupt values too.
		deleted, _ := metastore.ReadNumber(view, metastore.PartitionKey(metastore.KeyStart, p))
		stored, _ := view.Get(metastore.PartitionKey(metastore.KeyCompacted, p))
		state, _ := cleaner.Decode(stored)
		count += uint64(state.Hidden(deleted, int64(d.CurrentOffset+1-d.MessagesCount)))
	}
	return count, nil
}

func hasKeys(view journal.View, prefix string) bool {
	for range view.Scan(prefix) {
		return true
	}
	return false
}
