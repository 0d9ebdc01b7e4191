package share

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// This file retries and drops failed jobs.
//
// A retry first reopens the job in its share partition, and closes its letter only once that is stored. A crash between
// the two leaves a job that runs and is still listed. The other order could lose the job.

// The errors of ChangeJobs.
var (
	ErrUnknownAction = errors.New("the action must be retry or drop")
	ErrMirroredJobs  = errors.New("the topic is a mirror; promote it first, or retry or drop its jobs on the source if the workers still run there")
	ErrNotBegun      = errors.New("the group has no start offset in the job's partition; start a worker first")
	ErrTooScattered  = errors.New("too many single dead letters are closed between open ones, so the remaining jobs stay listed; " +
		"retry or drop the first ones that groups failed lists (expired ones need groups drop --job), and then try again")
)

var errOlderLeader = fmt.Errorf("%w: the partition's leader runs an older release", backend.ErrUnavailable)

// ChangeJobs takes one step of a change. Among several active gateways, only the controller may call it.
func (s *Service) ChangeJobs(ctx context.Context, group string, topic backend.Topic, c failedjobs.Change) (failedjobs.Step, error) {
	j := jobs{s, queue{group, topic.Name}, topic}
	switch {
	case c.Action != failedjobs.Retry && c.Action != failedjobs.Drop:
		return failedjobs.Step{}, ErrUnknownAction
	case topic.Config.MirrorSource != "":
		return failedjobs.Step{}, ErrMirroredJobs
	case c.Job != nil:
		return j.changeOne(ctx, c.Action, *c.Job)
	case !c.Cursor.KeptDone:
		return j.changeAllKept(ctx, c.Action)
	}
	return j.changeLetters(ctx, c.Action, c.Cursor)
}

func (j jobs) changeKept(ctx context.Context, action failedjobs.Action, id backend.Partition, offsets window.Range) (int64, error) {
	r := settleRequest{Group: j.group, Partition: id, Kept: offsets, Drop: action == failedjobs.Drop}
	return j.service.directory.settle(ctx, r)
}

// changeAllKept is the first step for all jobs. Only afterwards does it fix the range of letters, or a job that gets its
// letter meanwhile would be missed.
func (j jobs) changeAllKept(ctx context.Context, action failedjobs.Action) (step failedjobs.Step, _ error) {
	ids, err := j.partitionsWithKept(ctx, 0)
	if err != nil {
		return step, err
	}
	for _, id := range ids {
		n, err := j.changeKept(ctx, action, id, allOffsets)
		if err != nil {
			return step, err
		}
		step.Kept += n
	}
	ranges, err := j.letterRanges(ctx)
	step.Next = cursorAt(ranges)
	return step, err
}

// changeLetters handles the page of letters at a cursor, or as much of it as the share partitions have room for.
func (j jobs) changeLetters(ctx context.Context, action failedjobs.Action, c failedjobs.Cursor) (step failedjobs.Step, _ error) {
	err := j.service.openLetters.with(ctx, j.queue, func(indexes letterIndexes) error {
		page, next, err := j.readPage(ctx, indexes, c)
		if err != nil {
			return err
		}
		if action == failedjobs.Retry {
			fitting, err := j.retriable(ctx, page.letters)
			if err != nil {
				return err
			}
			if fitting < len(page.letters) {
				page.cut(fitting)
				next, step.Waiting = page.covered.Last+1, fitting == 0
			}
		}
		step.Next = cursorAfter(c, next)
		if page.covered.Len() > 0 && indexes[page.id] != nil {
			step.Tally, err = j.closeLetters(ctx, action, indexes, page)
		}
		return err
	})
	return step, err
}

// retriable returns how many of the first letters' jobs their share partitions have room for.
func (j jobs) retriable(ctx context.Context, letters []letter) (int, error) {
	var ids []backend.Partition
	for index := range offsetsByPartition(letters) {
		if j.has(index) {
			ids = append(ids, j.partition(index))
		}
	}
	room := map[int32]int64{}
	for i, position := range j.service.Positions(ctx, j.group, ids...) {
		if position.Err != nil {
			return 0, position.Err
		}
		if position.Start >= 0 && position.End < 0 {
			return 0, errOlderLeader
		}
		room[ids[i].Index] = position.retryRoom
	}
	for i, l := range letters {
		if j.has(l.partition) && room[l.partition] == 0 {
			return i, nil
		}
		room[l.partition]--
	}
	return len(letters), nil
}

// closeLetters retries or drops the jobs of a page, and closes their letters. A retry never gives a job up, so it leaves
// the letters of expired jobs open.
func (j jobs) closeLetters(ctx context.Context, action failedjobs.Action, indexes letterIndexes, page letterPage) (failedjobs.Tally, error) {
	open, x := j.service.openLetters, indexes[page.id]
	if err := open.countExpired(ctx, j.queue, j.source, page.id, x); err != nil {
		return failedjobs.Tally{}, err
	}
	staysOpen := func(letter) bool { return false }
	if action == failedjobs.Retry {
		var err error
		staysOpen, err = j.expired(ctx, page.letters)
		if err != nil {
			return failedjobs.Tally{}, err
		}
	}
	closed, ranges := page.without(staysOpen)
	tally := failedjobs.Tally{Letters: int64(len(closed)), Expired: int64(len(page.letters) - len(closed))}
	if len(closed) == 0 && tally.Expired > 0 {
		return tally, nil
	}
	after := x.closing(ranges...)
	if !after.bookmark.fits() {
		return failedjobs.Tally{}, ErrTooScattered
	}
	if action == failedjobs.Retry {
		if err := j.reopen(ctx, closed); err != nil {
			return failedjobs.Tally{}, err
		}
	}
	if err := open.bookmarks.commit(ctx, j.queue, page.id, after.bookmark); err != nil {
		if action == failedjobs.Retry { // the commit may have been stored, which the index would take for a loss
			delete(indexes, page.id)
		}
		return failedjobs.Tally{}, err
	}
	indexes[page.id] = after
	if action == failedjobs.Drop {
		j.countDrop(closed, x.logStarts)
	}
	return tally, nil
}

// without returns the page's other letters, and the parts of p.covered that lie around the letters that it leaves out.
func (p letterPage) without(leftOut func(letter) bool) (others []letter, ranges []window.Range) {
	next := p.covered.First
	endRange := func(end int64) {
		if next < end {
			ranges = append(ranges, window.Range{First: next, Last: end - 1})
		}
		next = end + 1
	}
	for _, l := range p.letters {
		if leftOut(l) {
			endRange(l.at)
		} else {
			others = append(others, l)
		}
	}
	endRange(p.covered.Last + 1)
	return others, ranges
}

// countDrop reports the jobs of some letters as dropped, except those that were counted when they expired.
func (j jobs) countDrop(letters []letter, counted logStarts) {
	for _, l := range letters {
		if l.offset >= counted[l.partition] {
			j.service.losses.drop(key{j.group, j.partition(l.partition)}, lostToOperator, window.Range{First: l.offset, Last: l.offset})
		}
	}
}

// reopen offers the jobs of some letters to the group again.
func (j jobs) reopen(ctx context.Context, letters []letter) error {
	offsets := offsetsByPartition(letters)
	for _, index := range slices.Sorted(maps.Keys(offsets)) {
		r := settleRequest{Group: j.group, Partition: j.partition(index)}
		for _, offset := range offsets[index] {
			r.Reopen = window.AppendOffset(r.Reopen, offset)
		}
		if _, err := j.service.directory.settle(ctx, r); err != nil {
			return err
		}
	}
	return nil
}

// changeOne handles a job, whether it is kept or has letters.
func (j jobs) changeOne(ctx context.Context, action failedjobs.Action, job failedjobs.ID) (step failedjobs.Step, err error) {
	if j.has(job.Partition) {
		step.Kept, err = j.changeKept(ctx, action, j.partition(job.Partition), window.Range{First: job.Offset, Last: job.Offset}.Intersect(allOffsets))
	}
	if err != nil {
		return step, err
	}
	err = j.service.openLetters.with(ctx, j.queue, func(indexes letterIndexes) error {
		pages, err := j.lettersOf(ctx, indexes, job)
		if err != nil {
			return err
		}
		for _, page := range pages {
			tally, err := j.closeLetters(ctx, action, indexes, page)
			if err != nil {
				return err
			}
			step.Tally = step.Plus(tally)
		}
		return nil
	})
	return step, err
}
