package journal

import (
	"context"
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// This file finds the generation that Open has to claim, and checks what it has lost. The stream can have several
// generations, because a replaced one is kept for a while, and a compaction can be interrupted. None of this depends on
// the LeaseMode.

// lossRemedy ends the errors that Options.AcceptLoss prevents.
const lossRemedy = "restore Iggy's data from a backup, or start once with iggy.accept_truncation to continue without them"

// find returns the log of the newest marked generation or, if that is sealed, of
// its successor.
func (a *acquirer) find(ctx context.Context) (*topicLog, error) {
	found, err := a.stream.list(ctx)
	if err != nil {
		return nil, err
	}
	var numbers []uint64
	a.lessDurable = map[uint64]bool{}
	for _, g := range found {
		numbers = append(numbers, g.number)
		a.lessDurable[g.number] = a.stream.lessDurable(g)
	}
	for _, n := range numbers { // newest first
		l, err := a.replay(ctx, n)
		if err != nil {
			return nil, err
		}
		if l.state.marked {
			return a.followSeals(ctx, l)
		}
		// The only generation is the first, and has no valid record: it is new, or has lost everything.
		if n == 1 && len(numbers) == 1 && l.state.last == none {
			if err := l.checkUnused(); err != nil && !a.opts.AcceptLoss {
				return nil, err
			}
			return l, nil // created, but still empty
		}
	}
	if len(numbers) > 0 {
		return nil, fmt.Errorf("%w: stream %s has the topics %s%v and none of them is complete", backend.ErrStorage, a.opts.Stream, topicPrefix, numbers)
	}
	if err := a.stream.create(ctx, 1); err != nil && driver.Code(err) != ierror.TopicNameAlreadyExistsCode {
		return nil, err
	}
	return a.replay(ctx, 1)
}

// followSeals returns l, or the last of its successors if l is sealed. A marked generation has an unmarked successor
// if the owner crashed between the seal and the mark, or if the server has lost the mark.
//
// If the server has also lost a part of that successor's initial content, that is an error. With Options.AcceptLoss,
// the successor gets the content of the last complete generation instead.
func (a *acquirer) followSeals(ctx context.Context, l *topicLog) (*topicLog, error) {
	whole := l
	for l.state.successor > l.number() {
		next, err := a.replay(ctx, l.state.successor)
		if err != nil {
			return nil, err
		}
		l = next
		if l.state.complete {
			whole = l
		}
	}
	if l == whole {
		return l, nil
	}
	if !a.opts.AcceptLoss {
		return nil, fmt.Errorf("%w: topic %s was replaced by %s, which is incomplete, as after a power failure; the latest changes to committed offsets, groups, configs, users and ACLs may be lost; %s", backend.ErrStorage, whole.at.Name, l.at.Name, lossRemedy)
	}
	a.opts.Log.Warn("the gateway's journal is incomplete; continuing with the content of an earlier generation",
		zap.String("topic", l.at.Name), zap.String("earlier_topic", whole.at.Name))
	l.state.content = whole.state.content
	l.state.version = max(l.state.version, whole.state.version)
	return l, nil
}

// replay reads a generation from its beginning.
func (a *acquirer) replay(ctx context.Context, number uint64) (*topicLog, error) {
	l := a.stream.open(number)
	l.follower = a.opts.Follower
	// The server may have failed to save an earlier owner's write. We know of no such send, so the FailedSend is empty.
	if err := a.stream.awaitSaved(ctx, l, driver.FailedSend{}); err != nil {
		return nil, err
	}
	if err := a.stream.sync(ctx, l); err != nil {
		return nil, err
	}
	return l, l.replay(ctx, nil)
}

// assess returns an error if a replayed log has lost acknowledged records, unless that is accepted. Otherwise it notes
// whether a new generation has to replace the log.
func (a *acquirer) assess(l *topicLog) error {
	if n := l.state.lost; n > 0 && !a.opts.AcceptLoss {
		return fmt.Errorf("%w: topic %s has lost %d records that were acknowledged; committed offsets, groups, configs, users and ACLs may be out of date; %s", backend.ErrStorage, l.at.Name, n, lossRemedy)
	}
	endsUnreadable := l.skipping
	lacksInitialContent := l.number() > 1 && !l.state.complete
	// A claim is valid only if it names the last valid record before it. If records that are missing now reappeared,
	// they would void our claim, and every commit after it. So such a log takes no commits until it is replaced.
	l.voidable = endsUnreadable || lacksInitialContent
	// A log whose topic is less durable than a new one is replaced too, but takes commits if that fails.
	l.obsolete = l.voidable || a.lessDurable[l.number()]
	if endsUnreadable {
		a.opts.Log.Warn("the gateway's journal ends with records that the Iggy server cannot return; if they were acknowledged, the last changes to committed offsets, groups, configs, users or ACLs are lost",
			zap.String("topic", l.at.Name), zap.Uint64("from", l.hole), zap.Uint64("records", l.next-l.hole))
	}
	return nil
}

// checkNewest checks, after the claim, that no generation has replaced l, and schedules all others for deletion.
//
// A later generation was unmarked when find read it, but its writer may have marked it since. The seal in l
// would normally show that, but the server may have lost the seal. So it reads each later generation again.
func (a *acquirer) checkNewest(ctx context.Context, l *topicLog) error {
	found, err := a.stream.list(ctx)
	if err != nil {
		return err
	}
	// found is newest first, so the loop takes the later generations off its front, and leaves l and the older ones.
	var later []uint64
	for ; len(found) > 0 && found[0].number > l.number(); found = found[1:] {
		later = append(later, found[0].number)
		other, err := a.replay(ctx, found[0].number)
		if err != nil {
			return err
		}
		if other.state.marked {
			return errMoved
		}
	}
	// The later generations are unmarked, so they can be deleted at once. The older ones are kept until their successors
	// have had time to reach the disk. inherit expects l at the front of found, and does not schedule it.
	a.stream.garbage = later
	a.stream.replaced.inherit(found, l.age)
	return nil
}
