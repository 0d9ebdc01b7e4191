package share

import (
	"bytes"
	"cmp"
	"context"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// This file serves the queries about failed jobs. changejobs.go retries and drops them.

// jobs are the failed jobs of one queue, for the time of one request.
type jobs struct {
	service *Service
	queue
	source backend.Topic
}

var _ failedjobs.Source = (*Service)(nil)

// QueryJobs implements failedjobs.Source. Among several active gateways, only the controller may call it.
func (s *Service) QueryJobs(ctx context.Context, group, topic string, q failedjobs.Query) (failedjobs.Report, error) {
	source, err := s.store.Topic(ctx, topic)
	if err != nil {
		return failedjobs.Report{}, err
	}
	j := jobs{s, queue{group, topic}, source}
	switch {
	case len(q.Reset) > 0:
		effect, err := j.effectOfReset(ctx, q.Reset)
		return failedjobs.Report{Reset: effect}, err
	case q.Job != nil:
		found, err := j.listOne(ctx, *q.Job)
		return failedjobs.Report{Jobs: found}, err
	case !q.Cursor.KeptDone:
		return j.listKept(ctx, q.Cursor)
	}
	return j.listLetters(ctx, q.Cursor)
}

// OpenLetters returns the number of a group's open dead letters for each partition of a topic, or -1 if it is unknown.
func (s *Service) OpenLetters(ctx context.Context, group, topic string) func(partition int32) int64 {
	ctx, cancel := context.WithTimeout(ctx, letterCountTimeout)
	defer cancel()
	counts, err := s.openLetters.counts(ctx, queue{group, topic})
	return func(partition int32) int64 {
		if err != nil {
			return -1
		}
		return counts[partition]
	}
}

func (j jobs) partition(index int32) backend.Partition {
	return backend.Partition{Topic: j.source.ID, Index: index}
}

func (j jobs) has(index int32) bool { return index >= 0 && index < j.source.Partitions }

// partitionsWithKept returns the partitions from an index on that have kept jobs.
func (j jobs) partitionsWithKept(ctx context.Context, from int32) (found []backend.Partition, _ error) {
	ids := slices.DeleteFunc(partitionsOf(j.source), func(id backend.Partition) bool { return id.Index < from })
	for i, position := range j.service.Positions(ctx, j.group, ids...) {
		if position.Start < 0 && position.Err != nil {
			return nil, position.Err
		}
		if position.Kept > 0 {
			found = append(found, ids[i])
		}
	}
	return found, nil
}

// listKept returns a page of kept jobs. The last one leads to the letters, including those that were written meanwhile.
func (j jobs) listKept(ctx context.Context, c failedjobs.Cursor) (report failedjobs.Report, _ error) {
	ids, err := j.partitionsWithKept(ctx, c.Partition)
	if err != nil {
		return report, err
	}
	for _, id := range ids {
		offsets := allOffsets
		if id.Index == c.Partition {
			offsets.First = max(c.Offset, 0)
		}
		report.Jobs, err = j.appendKept(ctx, report.Jobs, id, offsets)
		if err != nil {
			return report, err
		}
		if n := len(report.Jobs); n == failedjobs.PageSize {
			report.Next = &failedjobs.Cursor{Partition: id.Index, Offset: report.Jobs[n-1].Offset + 1}
			return report, nil
		}
	}
	ranges, err := j.letterRanges(ctx)
	report.Next = cursorAt(ranges)
	return report, err
}

var allOffsets = window.Range{First: 0, Last: math.MaxInt64 - 1}

// appendKept adds the kept jobs at some offsets to a page, until that is full.
func (j jobs) appendKept(ctx context.Context, page []failedjobs.Job, id backend.Partition, offsets window.Range) ([]failedjobs.Job, error) {
	ranges, err := j.service.directory.kept(ctx, keptRequest{j.group, id, offsets, int64(failedjobs.PageSize - len(page))})
	for _, r := range ranges {
		job := failedjobs.Job{ID: failedjobs.ID{Topic: j.topic, Partition: id.Index}, Cause: causeOf(r.Rejected), Deliveries: r.Count}
		switch {
		case r.AwaitsLetter:
			job.State = failedjobs.AwaitingLetter
		case r.Running:
			job.State = failedjobs.Running
		default:
			job.State, job.NextTry = failedjobs.Resting, cmp.Or(r.RetryAt, time.Now())
		}
		for offset := r.First; offset <= r.Last; offset++ {
			job.Offset = offset
			page = append(page, job)
		}
	}
	return page, err
}

func causeOf(rejected bool) failedjobs.Cause {
	if rejected {
		return failedjobs.Rejected
	}
	return failedjobs.Failed
}

// letterRanges returns the parts of dead-letter topics that have the queue's open letters now.
func (j jobs) letterRanges(ctx context.Context) (ranges []failedjobs.LetterRange, _ error) {
	err := j.service.openLetters.with(ctx, j.queue, func(indexes letterIndexes) error {
		for _, id := range indexes.sorted() {
			if x := indexes[id]; len(x.open) > 0 {
				ranges = append(ranges, failedjobs.LetterRange{Topic: id.Topic, Partition: id.Index, Next: x.nextOpen(0), End: x.scanned})
			}
		}
		return nil
	})
	return ranges, err
}

func (indexes letterIndexes) sorted() []backend.Partition {
	return slices.SortedFunc(maps.Keys(indexes), func(a, b backend.Partition) int {
		return cmp.Or(bytes.Compare(a.Topic[:], b.Topic[:]), cmp.Compare(a.Index, b.Index))
	})
}

// cursorAt returns the cursor for the letters in some ranges, or nil if there is no range.
func cursorAt(ranges []failedjobs.LetterRange) *failedjobs.Cursor {
	if len(ranges) == 0 {
		return nil
	}
	return &failedjobs.Cursor{KeptDone: true, Letters: ranges}
}

// cursorAfter returns the cursor that continues in the first range of c at next.
func cursorAfter(c failedjobs.Cursor, next int64) *failedjobs.Cursor {
	if len(c.Letters) == 0 {
		return nil
	}
	ranges := slices.Clone(c.Letters)
	ranges[0].Next = next
	if next >= ranges[0].End {
		ranges = ranges[1:]
	}
	return cursorAt(ranges)
}

// letterPage is some open letters of one partition of a dead-letter topic. It has all that lie in covered.
type letterPage struct {
	id      backend.Partition
	letters []letter
	covered window.Range
}

// readPage returns the open letters that one read finds at a cursor, and the offset at which the next page begins.
func (j jobs) readPage(ctx context.Context, indexes letterIndexes, c failedjobs.Cursor) (page letterPage, next int64, _ error) {
	if len(c.Letters) == 0 {
		return page, 0, nil
	}
	r := c.Letters[0]
	page.id = backend.Partition{Topic: r.Topic, Index: r.Partition}
	x := indexes[page.id]
	if x == nil { // the dead-letter topic has been deleted
		return page, r.End, nil
	}
	first, end := x.nextOpen(r.Next), min(r.End, x.scanned)
	if first >= end {
		return page, r.End, nil
	}
	letters, next, err := readLetters(ctx, j.service.store, j.queue, page.id, first)
	next = min(next, end)
	page.letters = slices.DeleteFunc(letters, func(l letter) bool { return l.at >= next || x.nextOpen(l.at) != l.at })
	page.covered = window.Range{First: first, Last: next - 1}
	page.cut(failedjobs.PageSize)
	return page, page.covered.Last + 1, err
}

// cut leaves at most n letters in the page.
func (p *letterPage) cut(n int) {
	if n < len(p.letters) {
		p.covered.Last = p.letters[n].at - 1
		p.letters = p.letters[:n]
	}
}

func (j jobs) listLetters(ctx context.Context, c failedjobs.Cursor) (report failedjobs.Report, _ error) {
	var page letterPage
	err := j.service.openLetters.with(ctx, j.queue, func(indexes letterIndexes) (err error) {
		var next int64
		page, next, err = j.readPage(ctx, indexes, c)
		report.Next = cursorAfter(c, next)
		return err
	})
	if err == nil {
		report.Jobs, err = j.appendLetters(ctx, nil, page)
	}
	return report, err
}

func (j jobs) appendLetters(ctx context.Context, list []failedjobs.Job, page letterPage) ([]failedjobs.Job, error) {
	if len(page.letters) == 0 {
		return list, nil
	}
	topic, err := j.service.store.TopicByID(ctx, page.id.Topic)
	if err != nil {
		return nil, err
	}
	expired, err := j.expired(ctx, page.letters)
	for _, l := range page.letters {
		job := failedjobs.Job{
			ID: failedjobs.ID{Topic: j.topic, Partition: l.partition, Offset: l.offset}, State: failedjobs.DeadLetter,
			Cause: causeOf(l.rejected), Deliveries: l.deliveries,
			Letter: failedjobs.ID{Topic: topic.Name, Partition: page.id.Index, Offset: l.at},
		}
		if l.writtenAt > 0 && l.writtenAt < maxLetterTime {
			job.LetterTime = time.UnixMilli(l.writtenAt)
		}
		if expired(l) {
			job.State = failedjobs.Expired
		}
		list = append(list, job)
	}
	return list, err
}

// maxLetterTime is a timestamp in the year 6429. Any producer can write a letter, and JSON has no times after 9999.
const maxLetterTime = 1 << 47

// expired reads the originals of some letters, and returns a function that reports whether that of a letter is gone.
func (j jobs) expired(ctx context.Context, letters []letter) (_ func(letter) bool, err error) {
	timestamps := map[int32]map[int64]int64{}
	for index, offsets := range offsetsByPartition(letters) {
		if j.has(index) && err == nil {
			timestamps[index], err = readTimestamps(ctx, j.service.store, j.partition(index), offsets)
		}
	}
	return func(l letter) bool { return !l.matches(timestamps[l.partition]) }, err
}

// offsetsByPartition returns the distinct offsets of some letters' originals, in ascending order.
func offsetsByPartition(letters []letter) map[int32][]int64 {
	all := map[int32][]int64{}
	for _, l := range letters {
		all[l.partition] = append(all[l.partition], l.offset)
	}
	for index, offsets := range all {
		slices.Sort(offsets)
		all[index] = slices.Compact(offsets)
	}
	return all
}

func (j jobs) listOne(ctx context.Context, job failedjobs.ID) (list []failedjobs.Job, err error) {
	if j.has(job.Partition) {
		list, err = j.appendKept(ctx, nil, j.partition(job.Partition), window.Range{First: job.Offset, Last: job.Offset}.Intersect(allOffsets))
	}
	if err != nil {
		return nil, err
	}
	err = j.service.openLetters.with(ctx, j.queue, func(indexes letterIndexes) error {
		pages, err := j.lettersOf(ctx, indexes, job)
		for i := 0; i < len(pages) && err == nil; i++ {
			list, err = j.appendLetters(ctx, list, pages[i])
		}
		return err
	})
	return list, err
}

// lettersOf returns a page for each open letter of one job. A crash can have left several.
func (j jobs) lettersOf(ctx context.Context, indexes letterIndexes, job failedjobs.ID) (pages []letterPage, _ error) {
	for _, id := range indexes.sorted() {
		x := indexes[id]
		for at := x.nextOpen(0); at < x.scanned && len(pages) < maxLettersOfJob; {
			letters, next, err := readLetters(ctx, j.service.store, j.queue, id, at)
			if err != nil {
				return nil, err
			}
			for _, l := range letters {
				if l.partition == job.Partition && l.offset == job.Offset && l.at < x.scanned && x.nextOpen(l.at) == l.at {
					pages = append(pages, letterPage{id, []letter{l}, window.Range{First: l.at, Last: l.at}})
				}
			}
			at = x.nextOpen(next)
		}
	}
	return pages[:min(len(pages), maxLettersOfJob)], nil
}

// maxLettersOfJob bounds the result of lettersOf.
const maxLettersOfJob = 100

func (j jobs) effectOfReset(ctx context.Context, starts map[int32]int64) (effect failedjobs.ResetEffect, _ error) {
	var ids []backend.Partition
	for index, start := range starts {
		if j.has(index) && start >= 0 {
			ids = append(ids, j.partition(index))
		}
	}
	for i, position := range j.service.Windows(ctx, j.group, ids...) {
		switch {
		case position.Err != nil:
			return effect, position.Err
		case position.Start < 0:
			continue
		case position.Window == nil:
			return effect, errOlderLeader
		}
		w, err := window.Restore(position.Window)
		if err != nil {
			return effect, err
		}
		repeated, skipped := w.EffectOfReset(max(starts[ids[i].Index], position.logStart))
		effect.Repeated += repeated
		effect.SkippedKept += skipped
	}
	return effect, nil
}
