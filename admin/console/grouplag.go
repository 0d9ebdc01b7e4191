package console

import (
	"context"
	"maps"
	"slices"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
)

// lag is a group's total lag.
type lag struct {
	Sum        int64
	Partitions int
	// Left counts partitions that are not in the sum, because they exceed the
	// page's limit or their leader has not responded.
	Left int
}

// topicIndex finds topics by name and by ID.
type topicIndex struct {
	byName map[string]backend.Topic
	byID   map[uuid.UUID]backend.Topic
}

func (c *Console) topicIndex(ctx context.Context) (topicIndex, error) {
	topics, err := c.Store.AllTopics(ctx)
	return indexOf(topics), err
}

func indexOf(topics []backend.Topic) topicIndex {
	index := topicIndex{make(map[string]backend.Topic, len(topics)), make(map[uuid.UUID]backend.Topic, len(topics))}
	for _, t := range topics {
		index.byName[t.Name], index.byID[t.ID] = t, t
	}
	return index
}

// positions returns a group's position in each partition, unordered. As in the command
// "groups describe", a partition without a committed offset is included if the group reads
// its topic or has committed in it. Topics that the user may not describe are left out.
func (c *Console) positions(ctx context.Context, topics topicIndex, group, groupType string) (rows []offsetRow, err error) {
	if groupType == coordinator.TypeShare {
		rows, err = c.sharePositions(ctx, group)
	} else {
		rows, err = c.committedPositions(ctx, topics, group, groupType)
	}
	return viewer.Filter(ctx, rows, func(o offsetRow) security.Resource { return viewer.Topic(o.Topic) }), err
}

func (c *Console) committedPositions(ctx context.Context, topics topicIndex, group, groupType string) ([]offsetRow, error) {
	commits, err := c.Store.FetchOffsets(ctx, group, nil)
	if err != nil {
		return nil, err
	}
	names, err := c.topicsRead(ctx, group, groupType)
	read := map[uuid.UUID]bool{}
	for _, name := range names {
		read[topics.byName[name].ID] = true
	}
	rows := make([]offsetRow, 0, len(commits))
	for p, commit := range commits {
		read[p.Topic] = true
		rows = append(rows, offsetRow{Topic: topics.byID[p.Topic].Name, Partition: p, Offset: commit.Offset, Metadata: commit.Metadata, At: commit.CommitTime})
	}
	for id := range read {
		t := topics.byID[id] // without partitions if it does not exist
		for index := range t.Partitions {
			p := backend.Partition{Topic: t.ID, Index: index}
			if _, committed := commits[p]; !committed {
				rows = append(rows, offsetRow{Topic: t.Name, Partition: p, Offset: -1})
			}
		}
	}
	return rows, err
}

// sharePositions returns a share group's start offsets, with the lag that its state implies.
func (c *Console) sharePositions(ctx context.Context, group string) ([]offsetRow, error) {
	if c.Shares == nil {
		return nil, nil
	}
	offsets, err := c.Shares.Offsets(ctx, group)
	rows := make([]offsetRow, len(offsets))
	for i, o := range offsets {
		rows[i] = offsetRow{
			Topic: o.Topic, Partition: backend.Partition{Topic: o.TopicID, Index: o.Partition}, Offset: o.StartOffset, Lag: o.Lag, shared: true,
		}
	}
	return rows, err
}

// topicsRead returns the topics that a group's members subscribe to or are assigned. Names
// may repeat. groupType is "" for a group that the coordinator does not know.
func (c *Console) topicsRead(ctx context.Context, group, groupType string) ([]string, error) {
	if groupType != coordinator.TypeClassic {
		if groups, ok := coordinator.As[coordinator.Subscriptions](c.Groups); ok && groupType != "" {
			return groups.SubscribedTopics(ctx, group), nil
		}
		return nil, nil
	}
	found, err := c.Groups.Describe(ctx, []string{group}, coordinator.DescribeBudget{Limit: describeLimit, Price: heldBytes})
	if err != nil || len(found) == 0 || found[0].ProtocolType != consumerType {
		return nil, err
	}
	names := map[string]bool{}
	for _, m := range found[0].Members {
		var metadata kmsg.ConsumerMemberMetadata
		if len(m.Metadata) <= longestDecoded && metadata.ReadFrom(m.Metadata) == nil {
			for _, name := range metadata.Topics {
				names[name] = true
			}
		}
		var assignment kmsg.ConsumerMemberAssignment
		if len(m.Assignment) <= longestDecoded && assignment.ReadFrom(m.Assignment) == nil {
			for _, t := range assignment.Topics {
				names[t.Topic] = true
			}
		}
	}
	return slices.Collect(maps.Keys(names)), nil
}

// loadLags sums the lag of each group. It works sequentially, so that only one group's offsets
// are in memory.
func (c *Console) loadLags(ctx context.Context, groups []groupRow, sorted bool) error {
	topics, err := c.topicIndex(ctx)
	if err != nil {
		return err
	}
	e := newEnds(c.Store, sorted)
	for i := range groups {
		rows, err := c.positions(ctx, topics, groups[i].Group, groups[i].Type)
		if err == nil {
			err = loadEnds(ctx, e, rows)
		}
		if err != nil {
			return err
		}
		groups[i].Lag = sum(e, rows)
	}
	return nil
}

// loadEnds fills in the end offset and the lag of each row. Without a committed offset, the
// lag is the whole partition.
func loadEnds(ctx context.Context, e *ends, rows []offsetRow) error {
	partitions := make([]backend.Partition, len(rows))
	for i := range rows {
		partitions[i] = rows[i].Partition
	}
	err := e.learn(ctx, partitions)
	for i := range rows {
		row, bounds := &rows[i], e.known[rows[i].Partition]
		if bounds == nil {
			continue
		}
		switch {
		case row.shared:
		case row.Offset < 0:
			row.Lag = bounds.End - bounds.Start
		default:
			row.Lag = max(bounds.End-row.Offset, 0)
		}
		row.End, row.Known = bounds.End, row.Lag >= 0
	}
	return err
}

// sum adds up rows that have passed through loadEnds.
func sum(e *ends, rows []offsetRow) lag {
	l := lag{Partitions: len(rows)}
	for _, row := range rows {
		if row.Known {
			l.Sum += row.Lag
		} else if !e.asked(row.Partition) {
			l.Left++
		}
	}
	return l
}
