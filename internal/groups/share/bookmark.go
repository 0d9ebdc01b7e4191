package share

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// maxBookmarkMetadata limits the closed ranges in a bookmark's metadata. Even with the count of expired letters, that stays
// below Kafka's default for offset.metadata.max.bytes, so that any cluster accepts a copy.
const maxBookmarkMetadata = 4000

// queue is a share group together with one topic that it reads.
type queue struct{ group, topic string }

func (q queue) bookmarkGroup() string { return failedjobs.BookmarkGroup(q.group, q.topic) }

// bookmark says which of a queue's dead letters in one partition of a dead-letter topic are open: those from first on
// that are not in closed. It is stored as a commit, whose metadata has the other fields.
//
// The bookmark is committed before the queue's first letter is written to the partition. So a queue's commits list
// the partitions that have its letters. It is deleted with the group's offsets for the topic, and with that topic.
type bookmark struct {
	first  int64
	closed []window.Range // ascending
	// expired is how many of the open letters have been counted as dropped, because retention has deleted their jobs.
	expired int64
}

// expiredEntry begins the last entry of a bookmark's metadata. Releases that do not know it ignore it as malformed.
const expiredEntry = "expired="

// parseBookmark ignores the metadata from the first entry on that is malformed, which leaves more letters open.
func parseBookmark(commit backend.CommittedOffset) bookmark {
	b := bookmark{first: max(commit.Offset, 0)}
	for entry := range strings.FieldsSeq(commit.Metadata) {
		if count, found := strings.CutPrefix(entry, expiredEntry); found {
			b.expired = max(numberOr[int64]([]byte(count), 0), 0)
			break
		}
		var gap, length int64
		_, err := fmt.Sscanf(entry, "%d+%d", &gap, &length)
		if err != nil || gap < 0 || length <= 0 || gap > math.MaxInt64-b.end() || length > math.MaxInt64-b.end()-gap {
			break
		}
		first := b.end() + gap
		b.closed = append(b.closed, window.Range{First: first, Last: first + length - 1})
	}
	return b
}

// metadata has an entry GAP+LENGTH for each closed range, where GAP counts from the end of the previous one.
func (b bookmark) metadata() string {
	var entries []string
	end := b.first
	for _, r := range b.closed {
		entries = append(entries, fmt.Sprintf("%d+%d", r.First-end, r.Len()))
		end = r.Last + 1
	}
	if b.expired > 0 {
		entries = append(entries, fmt.Sprint(expiredEntry, b.expired))
	}
	return strings.Join(entries, " ")
}

// fits reports whether the bookmark may be stored. The count of expired letters is left out. It grows by itself, and must
// not keep an operator from closing the oldest letters.
func (b bookmark) fits() bool {
	b.expired = 0
	return len(b.metadata()) <= maxBookmarkMetadata
}

// end returns the offset from which all letters are open.
func (b bookmark) end() int64 {
	if len(b.closed) == 0 {
		return b.first
	}
	return b.closed[len(b.closed)-1].Last + 1
}

func (b bookmark) isOpen(offset int64) bool {
	return offset >= b.first && !slices.ContainsFunc(b.closed, func(r window.Range) bool { return r.Contains(offset) })
}

func (b bookmark) equal(other bookmark) bool {
	return b.first == other.first && b.expired == other.expired && slices.Equal(b.closed, other.closed)
}

// openFrom returns a bookmark in which all letters from an offset on are open too.
func (b bookmark) openFrom(offset int64) bookmark {
	opened := bookmark{first: min(b.first, offset), expired: b.expired}
	for _, r := range b.closed {
		if r.First < offset {
			opened.closed = append(opened.closed, window.Range{First: r.First, Last: min(r.Last, offset-1)})
		}
	}
	return opened
}

// bookmarks reads and writes the bookmarks of all queues.
type bookmarks struct{ store backend.Backend }

// of returns a queue's bookmarks in some partitions, or in all if ids is nil.
func (s bookmarks) of(ctx context.Context, q queue, ids []backend.Partition) (map[backend.Partition]bookmark, error) {
	commits, err := s.store.FetchOffsets(ctx, q.bookmarkGroup(), ids)
	found := make(map[backend.Partition]bookmark, len(commits))
	for id, commit := range commits {
		found[id] = parseBookmark(commit)
	}
	return found, err
}

func (s bookmarks) commit(ctx context.Context, q queue, id backend.Partition, b bookmark) error {
	offset := backend.CommittedOffset{Offset: b.first, LeaderEpoch: -1, Metadata: b.metadata(), CommitTime: time.Now()}
	return s.store.CommitOffsets(ctx, q.bookmarkGroup(), []backend.Commit{{Partition: id, CommittedOffset: offset}})
}

// prepare makes sure that the letters which are appended to a partition from now on are open.
func (s bookmarks) prepare(ctx context.Context, q queue, id backend.Partition) error {
	// Several leaders may write the queue's first letters at once. Each reads the log's end before it finds no bookmark,
	// and so before any of them has appended. Whichever commits last therefore closes no letter.
	before, err := s.store.Bounds(ctx, id)
	if err != nil {
		return err
	}
	found, err := s.of(ctx, q, []backend.Partition{id})
	if err != nil {
		return err
	}
	b, exists := found[id]
	switch {
	case !exists:
		return s.commit(ctx, q, id, bookmark{first: before.End})
	case b.end() <= before.End:
		return nil
	}
	// Either an operator has just closed newer letters, or the log has lost its tail.
	after, err := s.store.Bounds(ctx, id)
	if err != nil || b.end() <= after.End {
		return err
	}
	return s.commit(ctx, q, id, b.openFrom(before.End))
}

func (s bookmarks) delete(ctx context.Context, q queue) error {
	if found, err := s.of(ctx, q, nil); len(found) == 0 {
		return err
	}
	return s.store.DeleteOffsets(ctx, q.bookmarkGroup())
}
