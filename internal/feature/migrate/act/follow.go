package act

import (
	"cmp"
	"context"
	"errors"

	"github.com/iggykafka/gateway/internal/feature/migrate/assess"
	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/pair"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// Copy copies until it has reached what the source held at its start. With Follow, it goes on until
// ctx ends or finish or promote takes over, which is no error. It takes over from any other run. The
// summary is nil if the run could not start.
func Copy(ctx context.Context, p *pair.Pair, o Options) (*Summary, error) {
	r := New(p, o)
	if r.Follow {
		if ended, err := r.awaitSource(ctx); err != nil {
			return nil, err
		} else if ended {
			r.reportEnd()
			return r.summary(), nil
		}
	} else if _, err := p.ReadTarget(ctx); err != nil {
		return nil, err
	}
	if err := r.Start(ctx, p.GivenScope(), p.Options.Selection); err != nil {
		return nil, err
	}
	var err error
	if r.Follow && p.Same() {
		err = r.untilSuperseded(ctx, r.CatchUp)
	} else {
		err = r.CatchUp(ctx)
	}
	if r.Follow && ctx.Err() != nil {
		err = nil
	}
	// A service manager would restart a run that fails, and that run would stop finish.
	if r.Follow && errors.Is(err, state.ErrSuperseded) && p.State().Claim.Finishing {
		if r.reportEnd(); p.Same() {
			return r.summary(), nil
		}
		err = nil
	}
	return r.Result(err)
}

func (r *Run) reportEnd() {
	r.Findings.Add(assess.Warning, "run", "it ends, because finish or promote was started on %s", r.pair.State().Claim.Host)
}

// untilSuperseded calls work with a context that ends when a later run takes over. A run that waits
// for an unreachable source would not notice that.
func (r *Run) untilSuperseded(ctx context.Context, work func(context.Context) error) error {
	target, err := r.pair.Clone(r.pair.Target)
	if err != nil {
		return err
	}
	inner, cancel := context.WithCancel(ctx)
	watched := make(chan error)
	go func() {
		err := r.pair.Log.AwaitSuccessor(inner, target, r.Interval)
		cancel()
		watched <- err
	}()
	err = work(inner)
	interrupted := inner.Err() != nil && ctx.Err() == nil
	cancel()
	switch failed := <-watched; {
	case !interrupted:
		return err
	case failed != nil:
		return failed
	}
	return r.pair.Log.Refresh(ctx)
}

// awaitSource returns once the source responds, or the run has ended: because finish or promote was
// started meanwhile, or because the source is unreachable and no mirror is left.
func (r *Run) awaitSource(ctx context.Context) (ended bool, err error) {
	if _, err := r.pair.ReadTarget(ctx); err != nil {
		return false, err
	}
	began := r.pair.State().Generation()
	var failed error // of the target
	err = r.pair.Source.Retry(ctx, func() error {
		unreachable := r.pair.Source.Client.Ping(ctx)
		var target cluster.Metadata
		target, failed = r.pair.ReadTarget(ctx)
		s := r.pair.State()
		ended = failed == nil && r.pair.AllPromoted(target) && unreachable != nil || s.Generation() > began && s.Claim.Same && s.Claim.Finishing
		if ended || failed != nil {
			return nil
		}
		return unreachable
	})
	return ended, cmp.Or(err, failed)
}
