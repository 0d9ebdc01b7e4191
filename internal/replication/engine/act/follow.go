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

// This file has Copy, the entry point of the migrate command and of a replica, and decides how a run ends. A following
// run waits for an unreachable source for ever. But an operator runs promote exactly when the source is gone, so the
// run must watch the state topic while it waits, and end when that command takes over.

// Copy takes over from any other run, and copies until the target has what the source held at the start. A following
// run goes on until ctx ends, or until the command finish or promote takes over. Neither of those is an error. The
// summary is nil if the run could not start.
func Copy(ctx context.Context, p *pair.Pair, o Options) (*Summary, error) {
	r := New(p, o)
	source, target, ended, err := r.open(ctx)
	if err != nil {
		return nil, err
	}
	if ended { // finish or promote has made this run unnecessary
		r.reportEnd()
		return r.summary(), nil
	}
	if err := r.start(ctx, source, target, p.ScopeOfOptions(), p.Options.Selection); err != nil {
		return nil, err
	}
	if r.Following && p.SameOffsets() { // a replica, from which promote may take over while the source is unreachable
		err = r.untilSuperseded(ctx, r.CatchUp)
	} else {
		err = r.CatchUp(ctx)
	}
	if r.Following && ctx.Err() != nil {
		err = nil
	}
	// If finish or promote has taken over, the run must not fail. A service manager would restart it, and the new run
	// would then take over from that command.
	if r.Following && errors.Is(err, state.ErrSuperseded) && p.State().Claim.ByFinishOrPromote {
		r.reportEnd()
		if p.SameOffsets() { // a replica succeeds even if its findings include errors, for which Result would fail
			return r.summary(), nil
		}
		err = nil
	}
	return r.Result(err)
}

// reportEnd tells the operator why a following run ends although nobody has stopped it.
func (r *Run) reportEnd() {
	r.Findings.Add(assess.Warning, "run", "it ends, because finish or promote was started on %s", r.pair.State().Claim.Host)
}

// untilSuperseded calls work, and cancels it when a later run stores its claim. A run normally notices that claim when
// it next uses the state topic, but it does not get there while it waits for an unreachable source. So a goroutine
// watches the state topic over a client of its own.
func (r *Run) untilSuperseded(ctx context.Context, work func(context.Context) error) error {
	target, err := r.pair.Clone(r.pair.Target)
	if err != nil {
		return err
	}
	inner, cancel := context.WithCancel(ctx)
	watched := make(chan error)
	go func() {
		err := r.pair.StateLog.AwaitSuccessor(inner, target, r.Interval)
		cancel()
		watched <- err
	}()
	err = work(inner)
	interrupted := inner.Err() != nil && ctx.Err() == nil // the watcher has canceled the work, and the caller has not
	cancel()
	watchErr := <-watched
	if !interrupted {
		return err
	}
	if watchErr != nil {
		return watchErr
	}
	return r.pair.StateLog.Refresh(ctx) // it finds the successor's claim, and returns state.ErrSuperseded
}

// open reads the metadata of both sides, and the state. A following run retries until the source responds. It gives up,
// and returns ended as true, in two cases: finish or promote was started meanwhile, or the source is unreachable and
// every mirror has been promoted already.
func (r *Run) open(ctx context.Context) (source, target cluster.Metadata, ended bool, err error) {
	if _, err = r.pair.ReadTarget(ctx); err != nil {
		return source, target, false, err
	}
	if !r.Following {
		source, target, err = r.pair.Open(ctx)
		return source, target, false, err
	}
	began := r.pair.State().Generation() // the number of claims so far
	var targetErr error
	// Retry calls the function again as long as that returns a temporary error. Each attempt also reloads the state.
	err = r.pair.Source.Retry(ctx, func() (sourceErr error) {
		source, sourceErr = r.probeSource(ctx)
		target, targetErr = r.pair.ReadTarget(ctx)
		s := r.pair.State()
		nothingLeft := targetErr == nil && sourceErr != nil && r.pair.AllPromoted(target)
		takenOver := s.Generation() > began && s.Claim.SameOffsets && s.Claim.ByFinishOrPromote
		ended = nothingLeft || takenOver
		if ended || targetErr != nil {
			return nil // stop retrying
		}
		return sourceErr
	})
	err = cmp.Or(err, targetErr)
	if err == nil && !ended {
		err = r.pair.ReadStateAndCheckSides(ctx, source, target)
	}
	return source, target, ended, err
}

// probeSource makes one attempt to read the source's metadata. ReadSource retries by itself, and would do so for ever
// if the source went down just after the ping. So probeSource gives it a minute (MaxLag), and then returns the
// temporary error ErrAgain, which makes open try again.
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
