package share

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/cluster"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/storage"
)

const (
	// letterCountInterval is the interval at which the controller counts all open letters.
	letterCountInterval = 10 * time.Second
	// letterCountTimeout is how long a request waits for a count. After a start, the letters may take longer to read.
	letterCountTimeout = 2 * time.Second
)

// openLetters knows the open dead letters of each queue. The bookmarks and the logs are the truth, and it only caches
// an index of them. The requests that close letters all run on the controller, where it serializes them.
// letterlosses.go counts the letters that leave the index in any other way.
type openLetters struct {
	log       partitionLog
	bookmarks bookmarks
	losses    *losses
	// awaitsTopic reports whether a group has state for a topic that is missing, but may return.
	awaitsTopic func(ctx context.Context, group string) (bool, error)
	// total is the result of the latest countAll.
	total atomic.Int64

	mu     sync.Mutex
	queues map[queue]*queueLetters
}

// queueLetters are the indexes of one queue.
type queueLetters struct {
	// busy is a semaphore with one permit, which guards indexes.
	busy    chan struct{}
	indexes letterIndexes
}

// letterIndexes has an index for each partition in which a queue has a bookmark.
type letterIndexes map[backend.Partition]*letterIndex

func newOpenLetters(log partitionLog, losses *losses, awaitsTopic func(context.Context, string) (bool, error)) *openLetters {
	return &openLetters{log: log, bookmarks: bookmarks{log.Backend}, losses: losses, awaitsTopic: awaitsTopic, queues: map[queue]*queueLetters{}}
}

// with brings the indexes of a queue up to date, and calls use while no other call has them. The map is empty if the
// queue has no bookmark.
func (o *openLetters) with(ctx context.Context, q queue, use func(letterIndexes) error) error {
	letters, err := o.find(ctx, q)
	if err != nil {
		return err
	}
	if letters == nil {
		return use(nil)
	}
	select {
	case letters.busy <- struct{}{}:
		defer func() { <-letters.busy }()
	case <-ctx.Done():
		return ctx.Err()
	}
	if err := o.update(ctx, q, letters.indexes); err != nil {
		return err
	}
	return use(letters.indexes)
}

// find returns nil for a queue without bookmarks, which thus takes no memory. If it has had some, only countAll forgets it.
func (o *openLetters) find(ctx context.Context, q queue) (*queueLetters, error) {
	marks, err := o.bookmarks.of(ctx, q, nil)
	if err != nil {
		return nil, err
	}
	o.mu.Lock()
	defer o.mu.Unlock()
	if len(marks) > 0 && o.queues[q] == nil {
		o.queues[q] = &queueLetters{busy: make(chan struct{}, 1), indexes: letterIndexes{}}
	}
	return o.queues[q], nil
}

func (o *openLetters) update(ctx context.Context, q queue, indexes letterIndexes) error {
	marks, err := o.bookmarks.of(ctx, q, nil)
	if err != nil {
		return err
	}
	for id, x := range indexes {
		if _, exists := marks[id]; !exists {
			o.reportUnmarked(ctx, q, id, cmp.Or(x.replaced, x))
			delete(indexes, id)
		}
	}
	for id, mark := range marks {
		if x := indexes[id]; x == nil || !mark.equal(x.bookmark) || x.epoch != o.log.leaderEpoch(id) {
			indexes[id] = o.replace(ctx, q, id, x, mark)
		}
		if err := o.scan(ctx, q, id, indexes[id]); err != nil {
			return err
		}
	}
	return nil
}

// replace returns an index that has yet to read its log. old is the one that another bookmark or a new leader epoch has
// outdated, or nil.
func (o *openLetters) replace(ctx context.Context, q queue, id backend.Partition, old *letterIndex, mark bookmark) *letterIndex {
	x := &letterIndex{
		bookmark: mark, epoch: o.log.leaderEpoch(id), scanned: mark.first, copied: isMirror(ctx, o.log, id.Topic), counted: mark.expired,
	}
	if old != nil && !old.copied {
		x.replaced = cmp.Or(old.replaced, old)
		o.reportMoved(q, x.replaced, mark)
	}
	return x
}

// scan makes an index follow its log. After an error, the next call continues where this one has stopped.
func (o *openLetters) scan(ctx context.Context, q queue, id backend.Partition, x *letterIndex) error {
	bounds, err := o.log.Bounds(ctx, id)
	if err != nil {
		return err
	}
	o.reportDeleted(ctx, q, id, x, bounds.Start)
	x.scanned = max(x.scanned, bounds.Start)
	for x.scanned < bounds.End {
		letters, next, err := readLetters(ctx, o.log, q, id, x.scanned)
		if err != nil {
			return err
		}
		x.add(letters, next)
	}
	o.reportVanished(ctx, q, id, x, bounds.Start)
	return nil
}

// counts returns the number of a queue's open letters by the partition of their originals.
func (o *openLetters) counts(ctx context.Context, q queue) (map[int32]int64, error) {
	counts := map[int32]int64{}
	err := o.with(ctx, q, func(indexes letterIndexes) error {
		for _, x := range indexes {
			for _, run := range x.open {
				counts[run.partition] += run.Len()
			}
		}
		return nil
	})
	return counts, err
}

// countAll updates o.total, and forgets the queues that have lost their bookmarks. groups are the sorted IDs of the
// share groups. After an error, the total does not fall, because the letters that could not be counted may be open.
func (o *openLetters) countAll(ctx context.Context, groups []string) error {
	queues, err := o.queuesOf(ctx, groups)
	if err != nil {
		return err
	}
	o.forgetAllBut(ctx, queues)
	var total int64
	for q := range queues {
		n, countErr := o.review(ctx, q)
		total, err = total+n, cmp.Or(err, countErr)
	}
	if err != nil {
		total = max(total, o.total.Load())
	}
	o.total.Store(total)
	return err
}

// forgetAllBut frees the indexes of all other queues. The controller first counts what they have lost.
func (o *openLetters) forgetAllBut(ctx context.Context, kept map[queue]bool) {
	o.mu.Lock()
	known := slices.Collect(maps.Keys(o.queues))
	o.mu.Unlock()
	for _, q := range known {
		if kept[q] {
			continue
		}
		if cluster.IsController(o.log.gateways) && o.countLosses(ctx, q) != nil {
			continue // the next call tries again
		}
		o.mu.Lock()
		delete(o.queues, q)
		o.mu.Unlock()
	}
}

// queuesOf returns the queues of some groups that have bookmarks, and perhaps some that no longer do. It asks only for
// the groups of dead-letter topics, so a gateway without failed jobs does not list its consumer groups.
func (o *openLetters) queuesOf(ctx context.Context, groups []string) (map[queue]bool, error) {
	if len(groups) == 0 {
		return nil, nil
	}
	topics, err := o.log.AllTopics(ctx)
	if err != nil {
		return nil, err
	}
	queues := map[queue]bool{}
	for _, letters := range topics {
		if !strings.HasPrefix(letters.Name, DeadLetterPrefix) {
			continue
		}
		ids, err := storage.GroupsOfTopic(ctx, o.log.Backend, letters.ID)
		if err != nil {
			return nil, err
		}
		for _, id := range ids {
			group, topic, isBookmark := failedjobs.OwnerOfBookmarks(id)
			if _, exists := slices.BinarySearch(groups, group); isBookmark && exists {
				queues[queue{group, topic}] = true
			}
		}
	}
	return queues, nil
}
