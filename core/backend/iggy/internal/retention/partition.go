package retention

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
)

// partition is what the enforcer remembers of a log, so that it can tell without I/O
// whether there is anything to do.
type partition struct {
	usage Usage // the server's last report
	// oldest is the append time of the first visible message, if hasOldest is set. It may
	// be the time of an earlier message, which only makes the next check come sooner.
	oldest    int64
	hasOldest bool
	// emptyAt is the log end offset at which the log was last found empty.
	emptyAt int64
	// start is the last Log.KnownStart.
	start int64
	sizes sizes // finds the start for retention.bytes
	// rest keeps retention.ms from moving the start again too soon.
	rest rest
	// oversized is set while retention.bytes may have work to do.
	oversized bool
}

// observe records what the server now stores of the partition.
func (p *partition) observe(u Usage, limits Limits) {
	if u == p.usage || u.Messages == 0 {
		return
	}
	if u.End < p.usage.End { // truncated
		*p = partition{}
	}
	if limits.Bytes >= 0 {
		p.sizes.grow(p.usage, u, limits.Bytes)
		p.oversized = u.Bytes > limits.Bytes
	}
	p.usage = u
}

// follow forgets the log's age if its start has moved back. Another node of a cluster, or a backup, can have older
// records. Only their append times tell whether Iggy's cleaner had deleted them, or whether they were lost.
func (p *partition) follow(log Log) {
	start := log.KnownStart()
	if start < p.start {
		p.hasOldest, p.emptyAt, p.rest = false, 0, rest{}
	}
	p.start = start
}

// due reports whether enforce may have something to do. It sends no request.
func (p *partition) due(log Log, limits Limits, now int64) bool {
	p.follow(log)
	if !p.hasOldest && p.mayHaveExpired(limits, now) {
		p.oldest, p.hasOldest = log.NotBefore()
		p.oldest = min(p.oldest, now) // the server's clock may have been set back
	}
	return p.oversized || p.mayHaveExpired(limits, now)
}

// mayHaveExpired reports whether the log has to be checked for expired messages.
func (p *partition) mayHaveExpired(limits Limits, now int64) bool {
	if p.rest.lasts(now) {
		return false
	}
	if p.hasOldest {
		return limits.Ms >= 0 && now-p.oldest > limits.Ms
	}
	// The age is unknown, so check unless nothing has been appended since the log was found empty.
	return limits.Ms >= 0 && p.usage.End > p.emptyAt
}

// enforce moves the log start past what the limits no longer retain.
func (p *partition) enforce(ctx context.Context, log Log, limits Limits, now int64, budget *scanBudget) error {
	bounds, err := log.Bounds(ctx)
	if err != nil {
		return err
	}
	p.follow(log)
	// settled is false if a later round may find a higher start for retention.bytes, even without new messages.
	start, settled := bounds.Start, true
	if p.oversized {
		if start, settled, err = p.sizes.start(ctx, log, bounds, limits.Bytes, budget); err != nil {
			return err
		}
	}
	bySize := start // the start that retention.bytes alone asks for
	var (
		oldest int64
		found  bool
	)
	checkAge := p.mayHaveExpired(limits, now)
	if checkAge {
		if start, oldest, found, err = firstRetained(ctx, log, backend.Bounds{Start: start, End: bounds.End}, now-limits.Ms); err != nil {
			return err
		}
	}
	if start > bounds.Start {
		if err := log.DeleteBefore(ctx, start); err != nil {
			return err
		}
	}
	if bySize > bounds.Start {
		log.Evicted(ctx, bySize)
	}
	// retention.ms has moved the start.
	if start > bySize {
		p.rest = newRest(now, limits.Ms)
	}
	p.oversized = !settled
	if checkAge {
		p.oldest, p.hasOldest = oldest, found
		if !found {
			p.emptyAt = bounds.End
		}
	}
	return nil
}

// Expire moves the start of a log past the messages that were appended before a time in ms since the epoch, without
// waiting for a round. It reports whether there were any, and sends no request if the log is known to be younger.
func Expire(ctx context.Context, log Log, before int64) (found bool, _ error) {
	if oldest, known := log.NotBefore(); known && oldest >= before {
		return false, nil
	}
	bounds, err := log.Bounds(ctx)
	if err != nil {
		return false, err
	}
	start, _, _, err := firstRetained(ctx, log, bounds, before)
	if err != nil || start <= bounds.Start {
		return false, err
	}
	return true, log.DeleteBefore(ctx, start)
}

// firstRetained returns the first offset within bounds that was appended at or after a
// time, and when that was. found is false if no message is left.
func firstRetained(ctx context.Context, log Log, bounds backend.Bounds, since int64) (offset, appended int64, found bool, err error) {
	if appended, found, err = log.FirstAppended(ctx, bounds.Start, bounds.End); err != nil || !found || appended >= since {
		return bounds.Start, appended, found, err
	}
	if offset, err = log.AppendedSince(ctx, since); err != nil {
		return bounds.Start, 0, false, err
	}
	offset = min(max(offset, bounds.Start), bounds.End)
	appended, found, err = log.FirstAppended(ctx, offset, bounds.End)
	return offset, appended, found, err
}
