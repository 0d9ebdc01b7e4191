package offsetsview

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sort"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// maxGroupListMemory bounds the list of groups that a snapshot keeps. A longer list is
// requested again for each read.
const maxGroupListMemory = 8 << 20

// snapshot is a sparse index of the committed offsets. It is immutable.
//
// A page is a range of keys, for which the index reserves a range of the log's offsets. The page's records are read
// from the backend at each fetch: they are the commits in its range of keys that have no record in a segment. That set
// only shrinks, because every change is appended to a segment.
//
// The records take the last of the reserved offsets. If a page reserves 10 to 13 and has three records left, they are
// at 11 to 13. So a record never moves to a lower offset, where a reader in the middle of the page would miss it.
type snapshot struct {
	pages   []page
	records int64
	groups  []string // nil if there are too many to keep
}

type page struct {
	from  key
	first int64 // relative to the start of the log
	// span is the number of offsets that are reserved for the page.
	span int
	size int // an upper bound, in bytes
}

// pageAt returns the index of the first page that ends after a relative offset.
func (s *snapshot) pageAt(offset int64) int {
	return sort.Search(len(s.pages), func(i int) bool { return s.pages[i].first+int64(s.pages[i].span) > offset })
}

// scanner reads committed offsets from the backend, for one request.
type scanner struct {
	store  backend.Backend
	groups []string
	names  map[uuid.UUID]string
}

func newScanner(store backend.Backend) *scanner {
	return &scanner{store: store, names: map[uuid.UUID]string{}}
}

// entries returns a group's offsets, sorted by key. Nil partitions selects all. It leaves out the bookmarks of share
// groups, which a lag monitor would take for an abandoned group.
func (s *scanner) entries(ctx context.Context, group string, partitions []backend.Partition) ([]entry, error) {
	if err := ctx.Err(); err != nil || failedjobs.IsBookmarkGroup(group) {
		return nil, err
	}
	offsets, err := s.store.FetchOffsets(ctx, group, partitions)
	if err != nil {
		return nil, err
	}
	entries := make([]entry, 0, len(offsets))
	for _, p := range slices.SortedFunc(maps.Keys(offsets), comparePartitions) {
		e := entry{key: key{group, p}, offset: offsets[p]}
		if e.topic, err = s.topicName(ctx, p.Topic); err != nil {
			return nil, err
		}
		if e.topic != "" && e.encodable() {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

// topicName returns "" for a deleted topic.
func (s *scanner) topicName(ctx context.Context, id uuid.UUID) (string, error) {
	name, known := s.names[id]
	if !known {
		topic, err := s.store.TopicByID(ctx, id)
		if err != nil && !errors.Is(err, backend.ErrUnknownTopic) {
			return "", err
		}
		name, s.names[id] = topic.Name, topic.Name
	}
	return name, nil
}

// index divides the offsets that are not in the log's segments into pages.
func (s *scanner) index(ctx context.Context, l *log) (*snapshot, error) {
	groups, err := s.store.OffsetGroups(ctx)
	if err != nil {
		return nil, err
	}
	index, listMemory := &snapshot{}, 0
	for _, group := range groups {
		listMemory += 16 + len(group)
		entries, err := s.entries(ctx, group, nil)
		if err != nil {
			return nil, err
		}
		for _, e := range l.withoutBuffered(entries) {
			if n := len(index.pages); n == 0 || index.pages[n-1].size >= maxBatchBytes {
				index.pages = append(index.pages, page{from: e.key, first: index.records, size: record.HeaderSize})
			}
			last := &index.pages[len(index.pages)-1]
			last.span++
			last.size += e.size()
			index.records++
		}
	}
	if listMemory <= maxGroupListMemory {
		index.groups = groups
	}
	return index, nil
}

// page returns the current entries of a page.
func (s *scanner) page(ctx context.Context, l *log, index *snapshot, i int) (found []entry, err error) {
	if s.groups == nil {
		s.groups = index.groups
	}
	if s.groups == nil {
		if s.groups, err = s.store.OffsetGroups(ctx); err != nil {
			return nil, err
		}
	}
	from, isLast := index.pages[i].from, i == len(index.pages)-1
	first, _ := slices.BinarySearch(s.groups, from.group)
	for _, group := range s.groups[first:] {
		if !isLast && group > index.pages[i+1].from.group {
			break
		}
		entries, err := s.entries(ctx, group, nil)
		if err != nil {
			return nil, err
		}
		entries = slices.DeleteFunc(entries, func(e entry) bool {
			return e.compare(from) < 0 || !isLast && e.compare(index.pages[i+1].from) >= 0
		})
		found = append(found, l.withoutBuffered(entries)...)
	}
	return found, nil
}
