package act

import (
	"cmp"
	"context"
	"errors"
	"fmt"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// Copy copies until it has reached what the source held at its start. With Follow, it goes on until
// ctx ends or finish or promote takes over, which is no error. It takes over from any other run. The
// summary is nil if the run could not start.
func Copy(ctx context.Context, p *pair.Pair, o Options) (*Summary, error) {
	r := New(p, o)
	source, target, ended, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	if ended {
		r.reportEnd()
		return r.summary(), nil
	}
	if err := r.start(ctx, source, target, p.GivenScope(), p.Options.Selection); err != nil {
		return nil, err
	}
	if r.Follow && p.Same() {
		err = r.untilSuperseded(ctx, r.CatchUp)
	} else {
		err = r.CatchUp(ctx)
	}
	if r.Follow && ctx.Err() != nil {
		err = nil
	}
	// It is no error if finish has taken over. A service manager would restart a run that fails, and the new
	// run would take over from finish.
	if r.Follow && errors.Is(err, state.ErrSuperseded) && p.State().Claim.Finishing {
		r.reportEnd()
		if p.Same() {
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
	watchErr := <-watched
	if !interrupted {
		return err
	}
	if watchErr != nil {
		return watchErr
	}
	return r.pair.Log.Refresh(ctx) // it finds the successor's claim, and returns state.ErrSuperseded
}

// open opens the pair. With Follow, it waits until the source responds, or the run has ended: because finish
// or promote was started meanwhile, or because the source is unreachable and no mirror is left.
func (r *Run) open(ctx context.Context) (source, target cluster.Metadata, ended bool, err error) {
	if _, err = r.pair.ReadTarget(ctx); err != nil {
		return source, target, false, err
	}
	if !r.Follow {
		source, target, err = r.pair.Open(ctx)
		return source, target, false, err
	}
	began := r.pair.State().Generation()
	var targetErr error
	err = r.pair.Source.Retry(ctx, func() (sourceErr error) {
		source, sourceErr = r.probeSource(ctx)
		target, targetErr = r.pair.ReadTarget(ctx)
		s := r.pair.State()
		nothingLeft := targetErr == nil && sourceErr != nil && r.pair.AllPromoted(target)
		takenOver := s.Generation() > began && s.Claim.Same && s.Claim.Finishing
		ended = nothingLeft || takenOver
		if ended || targetErr != nil {
			return nil // stop retrying
		}
		return sourceErr
	})
	err = cmp.Or(err, targetErr)
	if err == nil && !ended {
		err = r.pair.Join(ctx, source, target)
	}
	return source, target, ended, err
}

// probeSource reads the source's metadata, but does not wait for ever if the source is lost just then.
func (r *Run) probeSource(ctx context.Context) (cluster.Metadata, error) {
	if err := r.pair.Source.Client.Ping(ctx); err != nil {
		return cluster.Metadata{}, err
	}
	limited, cancel := context.WithTimeout(ctx, assess.MaxLag)
	defer cancel()
	source, err := r.pair.ReadSource(limited)
	if err != nil && limited.Err() != nil && ctx.Err() == nil {
		err = fmt.Errorf("its metadata cannot be read: %w", cluster.ErrAgain)
	}
	return source, err
}
