package journal

import (
	"context"
	"errors"
	"time"
)

// write appends to the current generation. If the server has lost the end of the
// log, it first rewrites that from memory. Without entries, it only does that.
func (j *Journal) write(ctx context.Context, es ...*entry) error {
	began := time.Now()
	es = append(j.holder.propose(j.log), es...)
	for attempt := 0; ; attempt++ {
		err := errShort
		if !j.short {
			err = j.holder.append(ctx, j.log, missing(es)...)
		}
		switch {
		case errors.Is(err, errShort):
			j.short = true
			j.holder.held.Doubt()
		case err == nil:
			j.holder.wrote = time.Now()
			j.holder.useStoredGrace(j.log)
			j.holder.held.Grant(began)
			return nil
		case outcomeOf(err) == writeFenced:
			j.queue.lose(err)
			return err
		default:
			return err
		}
		// Which of es are in the log is known only after heal succeeds.
		if err := j.heal(ctx, es); err != nil {
			if j.queue.isLost() {
				return err
			}
			if pause(ctx, attempt) != nil {
				return unknown(err)
			}
		}
	}
}
