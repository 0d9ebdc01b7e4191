package console

import (
	"context"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/lag"
)

// totalLag is a group's total lag.
type totalLag struct {
	Sum        int64
	Failed     failedjobs.Counts // of a share group; its kept jobs are a part of Sum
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

func loadTopicIndex(ctx context.Context, store Store) (topicIndex, error) {
	topics, err := store.AllTopics(ctx)
	return indexOf(topics), err
}

func indexOf(topics []backend.Topic) topicIndex {
	index := topicIndex{make(map[string]backend.Topic, len(topics)), make(map[uuid.UUID]backend.Topic, len(topics))}
	for _, t := range topics {
		index.byName[t.Name], index.byID[t.ID] = t, t
	}
	return index
}

// positions returns a group's position in each partition that counts toward its lag, unordered.
// Topics that the user may not describe are left out.
func (gr groupReader) positions(ctx context.Context, topics topicIndex, group, groupType string) (rows []offsetRow, err error) {
	if groupType == coordinator.TypeShare {
		rows, err = gr.sharePositions(ctx, group)
	} else {
		rows, err = gr.committedPositions(ctx, topics, group, groupType)
	}
	return viewer.Filter(ctx, rows, func(o offsetRow) security.Resource { return viewer.Topic(o.Topic) }), err
}

func (gr groupReader) committedPositions(ctx context.Context, topics topicIndex, group, groupType string) ([]offsetRow, error) {
	commits, err := gr.store.FetchOffsets(ctx, group, nil)
	if err != nil {
		return nil, err
	}
	g, rows := lag.NewGroup(), make([]offsetRow, 0, len(commits))
	for p, commit := range commits {
		name := topics.byID[p.Topic].Name
		g.Commit(lag.Partition{Topic: name, Index: p.Index}, commit.Offset)
		rows = append(rows, offsetRow{Topic: name, Partition: p, Offset: commit.Offset, Metadata: commit.Metadata, At: commit.CommitTime})
	}
	err = g.AddMembers(ctx, gr.coordinator, group, groupType)
	for p, offset := range g.Positions(func(topic string) int32 { return topics.byName[topic].Partitions }) {
		if _, listed := g.Committed[p]; !listed {
			rows = append(rows, offsetRow{Topic: p.Topic, Partition: backend.Partition{Topic: topics.byName[p.Topic].ID, Index: p.Index}, Offset: offset})
		}
	}
	for i, row := range rows {
		rows[i].Member = g.Held[lag.Partition{Topic: row.Topic, Index: row.Partition.Index}]
	}
	return rows, err
}

// sharePositions returns a share group's start offsets, with the lag that its state implies.
func (gr groupReader) sharePositions(ctx context.Context, group string) ([]offsetRow, error) {
	if gr.shares == nil {
		return nil, nil
	}
	offsets, err := gr.shares.Offsets(ctx, group)
	rows := make([]offsetRow, len(offsets))
	for i, o := range offsets {
		rows[i] = offsetRow{
			Topic: o.Topic, Partition: backend.Partition{Topic: o.TopicID, Index: o.Partition}, Offset: o.StartOffset, Lag: o.Lag, shared: true, instance: o.Instance,
			failed:  failedjobs.Counts{Kept: o.Kept, OpenLetters: o.OpenLetters, Stopped: o.Stopped},
			waiting: lag.SharePosition(group, o),
		}
	}
	return rows, err
}

// loadLags sums the lag of each group. It works sequentially, so that only one group's offsets
// are in memory.
func (gr groupReader) loadLags(ctx context.Context, groups []groupRow, sorted bool) error {
	topics, err := loadTopicIndex(ctx, gr.store)
	if err != nil {
		return err
	}
	e := newEnds(gr.store, sorted)
	for i := range groups {
		rows, err := gr.loadRows(ctx, e, topics, groups[i])
		if err != nil {
			return err
		}
		groups[i].Lag = sum(e, rows)
	}
	return nil
}

// loadRows returns a group's positions, with their end offsets and lag.
func (gr groupReader) loadRows(ctx context.Context, e *ends, topics topicIndex, g groupRow) ([]offsetRow, error) {
	rows, err := gr.positions(ctx, topics, g.Group, g.Type)
	if err != nil {
		return nil, err
	}
	return rows, loadEnds(ctx, e, rows)
}

// loadEnds fills in the end offset and the lag of each row.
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
		if !row.shared {
			row.Lag = lag.Records(row.Offset, bounds.Start, bounds.End)
		}
		row.End, row.Known = bounds.End, row.Lag >= 0
	}
	return err
}

// sum adds up rows that have passed through loadEnds.
func sum(e *ends, rows []offsetRow) totalLag {
	l := totalLag{Partitions: len(rows)}
	for _, row := range rows {
		l.Failed = l.Failed.Plus(row.failed)
		if row.Known {
			l.Sum += row.Lag
		} else if !e.asked(row.Partition) {
			l.Left++
		}
	}
	return l
}
