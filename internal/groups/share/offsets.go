package share

import (
	"cmp"
	"context"
	"slices"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// directory reads and changes the share partitions of the whole deployment, for the requests about offsets. It is a
// *local if this gateway is the only active one, and otherwise a *cluster.
type directory interface {
	groups(ctx context.Context) ([]string, error)
	partitionsOf(ctx context.Context, group string) ([]backend.Partition, error)
	// topicSize returns partition.topicSize of a group's topic, or initial if the group has not begun it.
	topicSize(ctx context.Context, group string, topic uuid.UUID, initial int32) (int32, error)
	positions(ctx context.Context, r positionsRequest) []Position
	kept(ctx context.Context, r keptRequest) ([]window.KeptRange, error)
	// settle returns the number of kept records that it has changed.
	settle(ctx context.Context, r settleRequest) (int64, error)
	reset(ctx context.Context, r resetRequest) error
	// delete removes a group's state for the topics that match.
	delete(ctx context.Context, group string, matches func(topic uuid.UUID) bool) (existed bool, err error)
	// sweep removes the state of deleted topics.
	sweep(ctx context.Context) error
}

type positionsRequest struct {
	Group      string
	Partitions []backend.Partition
	// Windows asks for Position.Window.
	Windows bool
}

// keptRequest asks for window.Window.KeptIn.
type keptRequest struct {
	Group     string
	Partition backend.Partition
	Offsets   window.Range
	Limit     int64
}

// settleRequest carries out an operator's decision. It reopens the records in Reopen if there are any. Otherwise it
// retries the kept records in Kept, or drops them.
type settleRequest struct {
	Group     string
	Partition backend.Partition
	Reopen    []window.Range
	Kept      window.Range
	Drop      bool
}

// resetRequest sets start offsets. A negative one removes its share partition.
type resetRequest struct {
	Group  string
	Starts map[backend.Partition]int64
	// TopicSize is partition.topicSize for those that are new.
	TopicSize int32
	// Windows has a Position.Window for those partitions that do not begin with an empty window.
	Windows map[backend.Partition][]byte
}

// Position is how far a group has come in a partition. Start and Lag are -1 if it has not begun,
// or if they are unknown because of Err.
type Position struct {
	Start, Lag int64
	// Kept is the part of Lag that has failed; see window.Window.Kept.
	Kept int64
	// Stopped is set if there are so many kept records that no new one is delivered.
	Stopped bool
	// FirstWaiting and End are as in coordinator.ShareOffset.
	FirstWaiting, End int64
	LeaderEpoch       int32
	// Window is the snapshot of window.Window.Copy. Only Service.Windows sets it, and not if the leader runs an older release.
	Window []byte
	Err    error

	instance  uint64 // of the partition
	logStart  int64  // valid if End is
	retryRoom int64  // see window.Window.RetryRoom
}

// NoPosition returns the position of a group that has not begun if err is nil, and otherwise an
// unknown one.
func NoPosition(err error) Position {
	return Position{Start: -1, Lag: -1, FirstWaiting: -1, End: -1, Err: err}
}

// Positions returns a group's position in each of some partitions.
func (s *Service) Positions(ctx context.Context, group string, ids ...backend.Partition) []Position {
	return s.directory.positions(ctx, positionsRequest{Group: group, Partitions: ids})
}

// Windows is Positions that also sets Position.Window.
func (s *Service) Windows(ctx context.Context, group string, ids ...backend.Partition) []Position {
	return s.directory.positions(ctx, positionsRequest{Group: group, Partitions: ids, Windows: true})
}

// Groups implements coordinator.SharePartitions.
func (s *Service) Groups(ctx context.Context) ([]string, error) {
	names, err := s.directory.groups(ctx)
	slices.Sort(names)
	return names, err
}

// Offsets implements coordinator.SharePartitions. The result is sorted, and has a lag of -1 where
// the log is unavailable. It fails if a partition's leader cannot be reached.
func (s *Service) Offsets(ctx context.Context, group string) ([]coordinator.ShareOffset, error) {
	ids, err := s.directory.partitionsOf(ctx, group)
	if err != nil || len(ids) == 0 {
		return nil, err
	}
	var (
		offsets  []coordinator.ShareOffset
		existing []backend.Partition
	)
	for _, id := range ids {
		topic, err := s.store.TopicByID(ctx, id.Topic)
		if isGone(err) {
			continue
		}
		if err != nil {
			return nil, err
		}
		existing = append(existing, id)
		offsets = append(offsets, coordinator.ShareOffset{Topic: topic.Name, TopicID: topic.ID, Partition: id.Index})
	}
	openLetters := map[string]func(int32) int64{}
	for i, position := range s.Positions(ctx, group, existing...) {
		if position.Start < 0 && position.Err != nil {
			return nil, position.Err
		}
		o := &offsets[i]
		if openLetters[o.Topic] == nil {
			openLetters[o.Topic] = s.OpenLetters(ctx, group, o.Topic)
		}
		o.StartOffset, o.Lag, o.FirstWaiting, o.End = position.Start, position.Lag, position.FirstWaiting, position.End
		o.Instance = position.instance
		o.Kept, o.Stopped, o.OpenLetters = position.Kept, position.Stopped, openLetters[o.Topic](o.Partition)
	}
	slices.SortFunc(offsets, func(a, b coordinator.ShareOffset) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return offsets, nil
}

// Reset makes a group start again at an offset of each of some partitions of a topic, and forgets
// what is in flight there. After a negative offset, share.auto.offset.reset applies again. That is refused
// for a partition with failed jobs, and any other offset drops the kept jobs before it. As in Kafka,
// a group that is new to the topic reads the other partitions from their first record.
func (s *Service) Reset(ctx context.Context, group string, topic backend.Topic, starts map[int32]int64) error {
	return s.Import(ctx, group, topic, starts, nil)
}

// Import is Reset with a Position.Window from another cluster for some of the partitions. Such a window must begin at
// its partition's start offset, and is cut at the log end offset.
func (s *Service) Import(ctx context.Context, group string, topic backend.Topic, starts map[int32]int64, windows map[int32][]byte) error {
	if err := s.checkRemovals(ctx, group, topic, starts); err != nil {
		return err
	}
	size := topic.Partitions
	if len(starts) < int(size) {
		size = 0
	}
	size, err := s.directory.topicSize(ctx, group, topic.ID, size)
	if err != nil {
		return err
	}
	r := resetRequest{Group: group, TopicSize: size, Starts: make(map[backend.Partition]int64, len(starts)), Windows: map[backend.Partition][]byte{}}
	opened := &openedTopic{Topic: topic}
	for index, start := range starts {
		id := backend.Partition{Topic: topic.ID, Index: index}
		if start < 0 && index >= size { // without state, it would start at its first record
			start, err = s.startOffset(ctx, key{group, id}, s.config(group), opened)
			if err != nil {
				return err
			}
		}
		if snapshot := windows[index]; snapshot != nil {
			if w, err := window.Restore(snapshot); err != nil || w.Start() != start {
				return window.ErrCorrupt
			}
			r.Windows[id] = snapshot
		}
		r.Starts[id] = start
	}
	return s.directory.reset(ctx, r)
}
