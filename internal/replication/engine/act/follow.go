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

// Copy is the entry point of the migrate command and of a replica. It takes over from any other run, and copies until
// the target has what the source held at the start. A following run goes on until ctx ends, or until the finish or
// promote command takes over. Neither is an error by itself, but findings can still make the result ErrIncomplete (see
// resultOfFollowing). The summary is nil if the run could not start, which is an error even if ctx has ended the wait
// for the source.
func Copy(ctx context.Context, sides *pair.Pair, options Options) (*Summary, error) {
	r := New(sides, options)
	if _, err := sides.ReadTarget(ctx); err != nil { // this also loads the state
		return nil, err
	}
	if r.Purpose == assess.Follow {
		return r.follow(ctx)
	}
	return r.copyOnce(ctx)
}

func (r *Run) copyOnce(ctx context.Context) (*Summary, error) {
	source, target, err := r.pair.Open(ctx)
	if err != nil {
		return nil, err
	}
	if err := r.takeOver(ctx, source, target, r.pair.ScopeOfOptions(), r.pair.Options.Selection); err != nil {
		return nil, err
	}
	return r.Result(r.CatchUp(ctx))
}

// follow waits for the source, takes over, and copies until something ends the run.
//
// If finish or promote ends its copying, it does not return state.ErrSuperseded. A service manager would restart a run
// that fails, and the new run would then take over from that command.
func (r *Run) follow(ctx context.Context) (*Summary, error) {
	source, target, err := r.awaitSides(ctx)
	if errors.Is(err, errEndedByCommand) {
		r.reportEndByCommand()
		return r.summary(), nil
	}
	if err != nil {
		return nil, err
	}
	if err := r.takeOver(ctx, source, target, r.pair.ScopeOfOptions(), r.pair.Options.Selection); err != nil {
		return nil, err
	}
	if r.kind.is(mirroring) { // only mirrors can be promoted while the run waits for the source
		err = r.catchUpUntilSuperseded(ctx)
	} else {
		err = r.CatchUp(ctx)
	}
	return r.resultOfFollowing(ctx, err)
}

// errEndedByCommand says that finish or promote has ended a following run before it could take over.
var errEndedByCommand = errors.New("finish or promote was started")

// awaitSides waits until the source responds, and reads the metadata of both sides, and the state. It gives up with
// errEndedByCommand if finish or promote takes over the mirrors meanwhile, or if the source does not respond and every
// mirror has been promoted already.
func (r *Run) awaitSides(ctx context.Context) (source, target cluster.Metadata, err error) {
	generationBefore := r.pair.State().Generation() // the number of claims so far
	// Retry takes any error of its function for the source's. So the function ends the wait for another reason, such as
	// an error of the target, by setting giveUpErr and returning nil.
	var giveUpErr error
	err = r.pair.Source.Retry(ctx, func() (sourceErr error) {
		source, sourceErr = r.probeSource(ctx)
		target, giveUpErr = r.pair.ReadTarget(ctx)
		if giveUpErr != nil {
			return nil
		}
		stored := r.pair.State()
		hasNewClaim := stored.Generation() > generationBefore
		mirrorsTakenOver := hasNewClaim && stored.Claim.SameOffsets && stored.Claim.ByFinishOrPromote
		nothingLeft := sourceErr != nil && r.pair.AllPromoted(target)
		if mirrorsTakenOver || nothingLeft {
			giveUpErr = errEndedByCommand
			return nil
		}
		return sourceErr
	})
	err = cmp.Or(err, giveUpErr)
	if err != nil {
		return source, target, err
	}
	return source, target, r.pair.ReadStateAndCheckSides(ctx, source, target)
}

// probeSource makes one attempt to read the source's metadata. ReadSource would retry for ever if the source went down
// just after the ping, so it gets a deadline, after which probeSource returns the temporary error ErrAgain.
func (r *Run) probeSource(ctx context.Context) (cluster.Metadata, error) {
	if err := r.pair.Source.Client.Ping(ctx); err != nil {
		return cluster.Metadata{}, err
	}
	limited, cancel := context.WithTimeout(ctx, assess.MaxLag)
	defer cancel()
	source, err := r.pair.ReadSource(limited)
	timedOut := err != nil && limited.Err() != nil && ctx.Err() == nil
	if timedOut {
		err = fmt.Errorf("its metadata cannot be read: %w", cluster.ErrAgain)
	}
	return source, err
}

// catchUpUntilSuperseded calls CatchUp, and cancels it when a later claim is stored. A run does not use the state topic
// while it waits for an unreachable source, which is exactly when an operator runs promote. So a goroutine watches that
// topic over a client of its own.
func (r *Run) catchUpUntilSuperseded(ctx context.Context) error {
	target, err := r.pair.Clone(r.pair.Target)
	if err != nil {
		return err
	}
	watchedCtx, cancel := context.WithCancel(ctx)
	watchResult := make(chan error)
	go func() {
		err := r.pair.StateLog.AwaitSuccessor(watchedCtx, target, r.Interval)
		cancel()
		watchResult <- err
	}()
	err = r.CatchUp(watchedCtx)
	canceledByWatcher := watchedCtx.Err() != nil && ctx.Err() == nil
	cancel()
	watchErr := <-watchResult
	if !canceledByWatcher {
		return err
	}
	if watchErr != nil {
		return watchErr
	}
	return r.pair.StateLog.Refresh(ctx) // it finds the later claim, and returns state.ErrSuperseded
}

// resultOfFollowing returns the result of a following run whose copying has ended with err. Being stopped by the
// caller, or by finish or promote, is no error. But findings that include errors still give ErrIncomplete, except in a
// mirroring run that one of those commands has ended.
func (r *Run) resultOfFollowing(ctx context.Context, err error) (*Summary, error) {
	endedByCommand := errors.Is(err, state.ErrSuperseded) && r.pair.State().Claim.ByFinishOrPromote
	switch {
	case ctx.Err() != nil: // the caller has stopped it
		return r.Result(nil)
	case !endedByCommand:
		return r.Result(err)
	}
	r.reportEndByCommand()
	if r.kind.is(mirroring) {
		return r.summary(), nil
	}
	return r.Result(nil)
}

// reportEndByCommand tells the operator why a following run ends although nobody has stopped it.
func (r *Run) reportEndByCommand() {
	r.Findings.Add(assess.Warning, "run", "it ends, because finish or promote was started on %s", r.pair.State().Claim.Host)
}
