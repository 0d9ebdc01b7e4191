// Package browse reads pages of records, forward or backward, from one partition or merged
// from several.
//
// A page is bounded in records, in requests, and in bytes before and after decompression. A
// page that reaches a bound is shorter, but never skips a record: the next page continues
// where it stopped.
package browse

import (
	"context"
	"time"

	"github.com/iggykafka/gateway/core/backend"
)

const (
	// fetchBytes is the size of one request. A larger batch is still returned whole.
	fetchBytes = 256 << 10
	// pageBytes is how much a page fetches and decompresses before it starts no further batch.
	pageBytes = 32 << 20
	// partitionBytes is added to pageBytes for each further partition. A merge needs a batch of
	// every partition, and producers send batches of up to 1 MiB by default.
	partitionBytes = 2 << 20
	// pageFetches is the same bound for the number of requests.
	pageFetches = 512
	// maxBatchBytes bounds the decompressed records of one batch, and its decoder's memory.
	maxBatchBytes = 32 << 20
	// maxRecordBytes bounds one record of a compressed batch.
	maxRecordBytes = 16 << 20
)

// Fetcher reads the batches of one topic.
type Fetcher interface {
	// Fetch returns whole batches, starting with the one that contains the offset. It returns
	// the first batch even if that exceeds maxBytes. An error that wraps record.ErrCorrupt
	// concerns only this offset.
	Fetch(ctx context.Context, partition int32, offset int64, maxBytes int32) ([]byte, error)
}

// Partition is a snapshot of a partition, and a position in it.
type Partition struct {
	Index int32
	backend.Stable
	// Position is between Start and End. Reading forward starts at this offset, and reading
	// backward starts just below it.
	Position int64
}

// Query describes a page.
type Query struct {
	Partitions []Partition
	Backward   bool
	// Entries is the maximum length of the page.
	Entries int
	Limits  Limits

	// The fields below are optional.
	Search Search
	Decode Decoder
	// Until is the time after which the page starts no further batch.
	Until time.Time
}

// Limits says how much of each record is kept. All but Headers are in bytes.
type Limits struct {
	Key, Value int
	// Headers is the number of headers, and Header applies to each name and each value.
	Headers, Header int
	// LongHeaders is how much a record's header values may exceed Header in total. Earlier headers take it first.
	LongHeaders int
}

// Page is the result of a Query.
type Page struct {
	// Entries are in reading order: by offset within a partition, and by timestamp across them.
	Entries []Entry
	// Next has the position at which each of the query's partitions continues.
	Next []int64
	// Limited reports that the page reached a bound on bytes, requests or time. Some partitions may
	// then have entries that belong between those of the page.
	Limited bool
	// Undecoded is a reason why the search saw some records only as raw bytes.
	Undecoded error
}

// Read returns one page.
func Read(ctx context.Context, fetcher Fetcher, q Query) (Page, error) {
	var (
		page    Page
		spent   = budget{maxBytes: pageBytes + partitionBytes*(len(q.Partitions)-1), until: q.Until}
		fields  = newContents(&q, &spent)
		cursors = make([]*cursor, len(q.Partitions))
	)
	for i, p := range q.Partitions {
		cursors[i] = newCursor(fetcher, &q, p, &spent, fields)
	}
	for len(page.Entries) < q.Entries {
		var first *cursor
		for _, c := range cursors {
			if err := c.fill(ctx); err != nil {
				return Page{}, err
			}
			switch {
			case len(c.entries) == 0:
				page.Limited = page.Limited || !c.done()
			case first == nil || q.precedes(&c.entries[0], &first.entries[0]):
				first = c
			}
		}
		if first == nil {
			break
		}
		if e := first.pop(); e.Kind != searched {
			page.Entries = append(page.Entries, e)
		}
	}
	page.Undecoded = fields.undecoded
	for _, c := range cursors {
		page.Next = append(page.Next, c.Position)
	}
	return page, nil
}

// precedes decides the order of a merge. Given the next entries of two partitions, it reports whether the entry of
// the partition with the higher index is read first. Ties are broken so that both directions give the same order.
func (q *Query) precedes(higher, lower *Entry) bool {
	switch {
	case higher.unfetched() || lower.unfetched():
		// An unfetched entry has no timestamp, and is read first. If it counted as the oldest entry, it would hold
		// back the rest of its partition.
		return !lower.unfetched()
	case q.Backward:
		return higher.Timestamp >= lower.Timestamp
	}
	return higher.Timestamp < lower.Timestamp
}

// budget is what a page has used so far.
type budget struct {
	bytes, fetches int
	maxBytes       int
	until          time.Time // zero: no limit
	// advanced is set once a cursor has got past an offset. Until then the page ignores its limits, because the next
	// page would otherwise start at the same positions and never get further.
	advanced bool
}

func (b *budget) exhausted() bool {
	return b.advanced && (b.bytes >= b.maxBytes || b.fetches >= pageFetches || !b.until.IsZero() && time.Now().After(b.until))
}
