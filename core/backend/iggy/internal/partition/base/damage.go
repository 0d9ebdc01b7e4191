package base

import (
	"context"
	"errors"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/cleaner"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// This file tracks the pages of a base that Iggy cannot read. A reader that fails notes the page. Operators are then
// shown its offsets, until it can be read again or they accept the loss.

// Damage is a page of a base that could not be read, and that has offsets which consumers need.
type Damage struct {
	view *View
	page int
	from int64 // the log start offset
}

// Damage returns the page that a reader has last failed to read. found is false if the page has been read since, or if
// consumers need none of its offsets, given the log start offset from. It sends no request.
func (s *Store) Damage(state *cleaner.State, from int64) (_ Damage, found bool) {
	o := s.opened.Load()
	if o == nil || o.Base.Name != state.Base().Name {
		return Damage{}, false
	}
	p := o.damaged.Load()
	if p == nil {
		return Damage{}, false
	}
	v := &View{opened: o, state: state, cut: state.Base().Cut}
	d := Damage{view: v, page: v.pageAt(p.First), from: from}
	return d, d.needed()
}

// Offsets returns the offsets of the page, as far as they lie between the log start offset and the cut.
func (d Damage) Offsets() backend.Loss {
	p := d.view.Pages[d.page]
	return backend.Loss{From: max(p.First, d.from), To: min(p.Next, d.view.cut), Unreadable: true}
}

// needed reports whether the page has an offset that consumers can ask for.
func (d Damage) needed() bool {
	offsets := d.Offsets()
	return d.view.state.NextVisible(offsets.From) < offsets.To
}

// Persists reads the page again, and reports whether that still fails. If it succeeds, the store forgets the damage.
func (d Damage) Persists(ctx context.Context) (bool, error) {
	_, err := d.view.readPages(ctx, d.page, 1, func(Entry) bool { return true })
	if errors.Is(err, driver.ErrFailedRead) {
		return true, nil
	}
	return false, err
}

// Measure returns the offsets of the whole run of unreadable pages, or none if the page can be read
// again. Iggy fails all messages of a damaged send, so a page is rarely damaged alone.
func (d Damage) Measure(ctx context.Context) (backend.Loss, error) {
	if persists, err := d.Persists(ctx); !persists {
		return backend.Loss{}, err
	}
	first, err := d.farthest(ctx, -1)
	if err != nil {
		return backend.Loss{}, err
	}
	last, err := d.farthest(ctx, +1)
	if err != nil {
		return backend.Loss{}, err
	}
	return backend.Loss{From: first.Offsets().From, To: last.Offsets().To, Unreadable: true}, nil
}

// farthest returns the last unreadable page of the run in the direction of step, which is -1 or +1. Pages that no
// consumer needs are not read, and do not end the run.
func (d Damage) farthest(ctx context.Context, step int) (Damage, error) {
	next := d
	for next.page += step; next.page >= 0 && next.page < len(d.view.Pages); next.page += step {
		if !next.needed() {
			continue
		}
		if persists, err := next.Persists(ctx); !persists {
			return d, err
		}
		d = next
	}
	return d, nil
}
