package share

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/cluster"
	"github.com/iggykafka/gateway/internal/groups/share/window"
)

// This file counts the jobs with open letters that are lost without an operator's groups drop.
//
// The controller compares each index with the bookmarks and the logs. So it does not matter which path has deleted a
// letter or a bookmark, as long as the index was up to date before. The requests that delete see to that (deletion.go).
//
// A letter whose job retention has deleted stays open, because it may have a copy. It is counted at once, and not again
// when it goes. Jobs only ever leave a log at its start, so the bookmark needs just the number of those letters.

// reportDeleted removes the letters before their log's start from an index. The source of a mirror counts its own.
func (o *openLetters) reportDeleted(ctx context.Context, q queue, id backend.Partition, x *letterIndex, logStart int64) {
	if len(x.open) == 0 || x.open[0].First >= logStart {
		return
	}
	lost := x.lose(window.Range{Last: logStart - 1})
	if !isMirror(ctx, o.log, id.Topic) {
		o.report(q, lostLetters, lost)
	}
}

// reportUnmarked counts the open letters of an index whose bookmark is gone, unless it may return with its topic.
func (o *openLetters) reportUnmarked(ctx context.Context, q queue, id backend.Partition, x *letterIndex) {
	lost := lettersIn(x.open) - x.counted
	if _, err := o.log.TopicByID(ctx, id.Topic); !isGone(err) {
		o.report(q, lostBookmark, lost)
	} else if deletedTopics(ctx, o.log.Backend)(id.Topic) {
		o.report(q, lostLetterTopic, lost)
	}
}

// reportMoved counts the open letters that somebody has closed by committing another bookmark, as groups reset does.
func (o *openLetters) reportMoved(q queue, x *letterIndex, moved bookmark) {
	o.report(q, lostBookmark, x.lose(window.Range{Last: moved.first - 1})+x.lose(moved.closed...))
}

// reportVanished counts the open letters that the index before x had, and that the log has lost since. x has read the whole log.
func (o *openLetters) reportVanished(ctx context.Context, q queue, id backend.Partition, x *letterIndex, logStart int64) {
	old := x.replaced
	if old == nil {
		return
	}
	x.replaced = nil
	o.reportDeleted(ctx, q, id, old, logStart)
	o.report(q, lostLetterTail, old.lose(old.missingIn(x.open)...))
	// The new bookmark may lack the number of expired letters, which must not be counted again.
	if x.counted <= old.counted {
		x.counted, x.logStarts = old.counted, old.logStarts
	}
}

func (o *openLetters) report(q queue, kind lossKind, letters int64) {
	if letters > 0 && cluster.IsController(o.log.gateways) {
		o.losses.dropLetters(q, kind, letters)
	}
}

// countLosses counts all that a queue has lost since its indexes were last used, even on a mirror.
func (o *openLetters) countLosses(ctx context.Context, q queue) error {
	if _, err := o.counts(ctx, q); err != nil {
		return err
	}
	_, err := o.review(ctx, q)
	return err
}

// review counts the losses of a queue, and returns the number of its open letters. It leaves a mirror alone, where
// nobody can retry them.
func (o *openLetters) review(ctx context.Context, q queue) (open int64, _ error) {
	topic, err := o.log.Topic(ctx, q.topic)
	if errors.Is(err, backend.ErrUnknownTopic) {
		return 0, o.abandon(ctx, q)
	}
	if err != nil || topic.Config.MirrorSource != "" {
		return 0, err
	}
	err = o.with(ctx, q, func(indexes letterIndexes) (failures error) {
		for id, x := range indexes {
			open += lettersIn(x.open)
			failures = errors.Join(failures, o.countExpired(ctx, q, topic, id, x))
		}
		return failures
	})
	return open, err
}

// countExpired counts the letters of an index whose jobs have left their topic since the last call. It stores the
// number first, so that a restart does not count them again.
func (o *openLetters) countExpired(ctx context.Context, q queue, jobs backend.Topic, id backend.Partition, x *letterIndex) error {
	starts := logStarts{}
	for _, run := range x.open {
		if _, known := starts[run.partition]; known || run.partition >= jobs.Partitions {
			continue
		}
		bounds, err := o.log.Bounds(ctx, backend.Partition{Topic: jobs.ID, Index: run.partition})
		if err != nil {
			return err
		}
		starts[run.partition] = bounds.Start
	}
	mark := x.bookmark
	mark.expired = starts.expiredIn(x.open)
	if !mark.equal(x.bookmark) {
		if err := o.bookmarks.commit(ctx, q, id, mark); err != nil {
			return err
		}
	}
	o.report(q, lostOriginals, mark.expired-x.counted)
	x.bookmark, x.counted, x.logStarts = mark, mark.expired, starts
	return nil
}

// abandon closes the letters of a queue whose topic has been deleted. A new topic of that name must not inherit them.
// Copied bookmarks follow their source instead.
func (o *openLetters) abandon(ctx context.Context, q queue) error {
	if mayReturn, err := o.awaitsTopic(ctx, q.group); mayReturn || err != nil {
		return err
	}
	return o.with(ctx, q, func(indexes letterIndexes) error {
		for id := range indexes {
			if isMirror(ctx, o.log, id.Topic) {
				return nil
			}
		}
		return o.closeAll(ctx, q, indexes, lostWithTopic)
	})
}

// closeAll deletes the bookmarks of a queue, and counts its open letters as dropped.
func (o *openLetters) closeAll(ctx context.Context, q queue, indexes letterIndexes, why lossKind) error {
	if err := o.bookmarks.delete(ctx, q); err != nil {
		return err
	}
	for _, x := range indexes {
		o.report(q, why, lettersIn(x.open)-x.counted)
	}
	clear(indexes)
	return nil
}
