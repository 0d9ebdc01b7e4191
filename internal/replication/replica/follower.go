package replica

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/replication/engine/act"
	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/monitor"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// pollInterval is the time between reads of the state while the gateway does not copy.
	pollInterval = time.Second
	// retryInterval is the time between two runs.
	retryInterval = 3 * time.Second
	// abandonedAfter is how long a command must have stored nothing before the gateway takes over from it.
	abandonedAfter = 3 * state.KeepAliveInterval
	// subject is that of the findings about the replica as a whole.
	subject = "replica"
)

// follower makes the gateway copy its source. It starts one run after another, steps back while a migrate command works
// on the mirrors, and only watches the former source once the replica is promoted. Between runs it keeps the verdict up
// to date, from which the status and the metrics come.
type follower struct {
	Settings
	target *connector
	log    *zap.Logger

	// progress has the verdict. That is nil before follow begins, and after a complete promotion.
	progress monitor.Progress
	phase    atomic.Pointer[phase]
	// outage is the last temporary error that has lasted. A run publishes no verdict while it waits for a side.
	outage    atomic.Pointer[outage]
	logOutage rate.Sometimes

	// Only the goroutine of follow uses the fields below.
	mirrors   []string         // the unpromoted topics that the source still has, as of the last read of the state
	published []assess.Finding // the follower's own findings, from the last call of publish
	stateEnd  int64            // the log end offset of the state topic
	grown     time.Time        // when stateEnd last changed
}

// phase is what the follower does, and the ID of the cluster that it has copied from.
type phase struct {
	state    replicastatus.State
	sourceID string
	// findings are the problems of a promoted gateway. diverged counts the topics in which its former source has
	// records that it lacks.
	findings []assess.Finding
	diverged int
}

type outage struct {
	at  time.Time
	err error
}

var errPromoted = errors.New("the replica was promoted")

// follow makes attempts until ctx ends. An attempt's error becomes a finding.
func (f *follower) follow(ctx context.Context) {
	f.publish()
	for {
		err := f.attempt(ctx)
		if ctx.Err() != nil {
			return
		}
		pause := pollInterval
		if err != nil && !errors.Is(err, state.ErrSuperseded) {
			f.publish(assess.Finding{Severity: assess.Error, Subject: subject, Message: protocol.WithCurrentErrorNames(err.Error())})
			pause = retryInterval
		}
		_ = backoff.Sleep(ctx, pause)
	}
}

// attempt waits until no command is at work, checks the source, and makes one run. Each attempt has new clients, so
// that it reads the credentials again.
func (f *follower) attempt(ctx context.Context) error {
	source, err := f.Connect(ctx)
	if err != nil {
		return err
	}
	defer source.Close()
	ctx, endAttempt := context.WithCancel(ctx)
	defer endAttempt()
	beganAt := time.Now()
	p, err := f.pair(source, func(err error) {
		f.noteOutage(err)
		if f.hasStoredFutureTimes(beganAt) {
			endAttempt() // the next attempt erases those times
		}
	})
	if err != nil {
		return err
	}
	defer p.Close()
	own, err := f.awaitTurn(ctx, p)
	if errors.Is(err, errPromoted) {
		return f.watch(ctx, p)
	} else if err != nil {
		return err
	}
	id, err := checkSource(ctx, p, own)
	if err != nil {
		return errors.Join(err, eraseFutureTimes(ctx, p))
	}
	f.phase.Store(&phase{state: replicastatus.Following, sourceID: id})
	f.log.Debug("starting to copy", zap.String("source", f.Source), zap.String("cluster", id))
	_, err = act.Copy(ctx, p, act.Options{
		Purpose: assess.Follow, Rate: f.Rate, CompareRate: f.CompareRate, Progress: &f.progress,
		OnFinding: f.logFinding, OnResolved: func(message string) { f.log.Info(message) },
	})
	return err
}

// pair connects to the source, which may be nil, and to this gateway. waiting gets the temporary errors that last.
func (f *follower) pair(source *kgo.Client, waiting func(error)) (*pair.Pair, error) {
	target, err := f.target.client()
	if err != nil {
		return nil, err
	}
	defer target.Close()
	o := f.Options
	o.Offsets, o.TargetUser, o.OnLastingError = pair.Same, principal.Name, waiting
	return pair.New(source, target, o)
}

// awaitTurn polls the state until the gateway may copy, and returns the gateway's own metadata. It waits while a
// command is active, or a promotion is incomplete. It returns errPromoted if the replica has ended.
func (f *follower) awaitTurn(ctx context.Context, p *pair.Pair) (own cluster.Metadata, err error) {
	for ; err == nil; err = backoff.Sleep(ctx, pollInterval) {
		own, err = p.ReadTarget(ctx)
		if err != nil {
			break
		}
		s, last := p.State(), f.phase.Load().state
		f.mirrors, _ = p.Mirrors(own)
		f.forgetPromoted(s)
		switch {
		case s.Ended() && len(f.mirrors) > 0:
			f.phase.Store(&phase{state: replicastatus.Promoted})
			f.publish(assess.Finding{Severity: assess.Error, Subject: subject, Message: "the promotion has yet to open some mirrors, which nothing copies; if migrate promote has failed, repeat it"})
		case !s.Ended() && f.commandActive(p):
			f.phase.Store(&phase{state: replicastatus.Waiting, sourceID: s.Claim.SourceClusterID})
			f.publish(assess.Finding{Severity: assess.Warning, Subject: subject, Message: fmt.Sprintf(
				"a migrate command on %s is in charge; the gateway takes over %v after that has stopped", s.Claim.Host, abandonedAfter)})
		case s.Ended() || p.AllPromoted(own):
			f.phase.Store(&phase{state: replicastatus.Promoted})
			f.progress.Verdict.Store(nil)
			f.log.Warn("this gateway was promoted, so it follows nothing; replica.source applies again only once its storage is emptied", zap.String("source", f.Source))
			return own, errPromoted
		default:
			f.phase.Store(&phase{state: replicastatus.Following, sourceID: s.Claim.SourceClusterID})
			if last != replicastatus.Following {
				f.log.Info("this gateway is a replica", zap.String("source", f.Source))
				f.publish()
			}
			return own, nil
		}
	}
	return own, err
}

// commandActive reports whether the last claim is that of a command which may still be running. A running command
// appends to the state topic regularly, so it counts as stopped once the topic has not grown for abandonedAfter.
func (f *follower) commandActive(p *pair.Pair) bool {
	if s := p.State(); !s.Started() || s.Claim.ByGateway() {
		return false
	}
	if end := p.StateLog.End(); end != f.stateEnd {
		f.stateEnd, f.grown = end, time.Now()
	}
	return time.Since(f.grown) < abandonedAfter
}

// publish puts the follower's own findings into the verdict, in place of its earlier ones. It is for the time between
// runs.
//
// The rest of the last run's verdict stays, because the end of a run repairs nothing. Its lag grows, and its problems
// count until the next run has made a verdict. For example, a run reports that the source has recreated a topic, and
// the command migrate finish then takes over from it. The lag is still low, so without that error the replica would
// look healthy although its copy is wrong.
func (f *follower) publish(findings ...assess.Finding) {
	last := cmp.Or(f.progress.Verdict.Load(), &assess.Verdict{})
	v := &assess.Verdict{
		ObservedAt: last.ObservedAt, CommitsAsOf: last.CommitsAsOf, RecordsComparedAsOf: last.RecordsComparedAsOf, Exclusions: last.Exclusions,
		Topics: slices.Clone(last.Topics), Groups: last.Groups, Problems: last.Problems,
		Findings: slices.Concat(findings, without(last.Findings, f.published)),
	}
	known := map[string]bool{}
	for _, t := range last.Topics {
		known[t.Name] = true
	}
	// A mirror that the verdict lacks is added without a time, so that its lag shows as unknown.
	for _, name := range f.mirrors {
		if !known[name] {
			v.Topics = append(v.Topics, assess.Topic{Name: name})
		}
	}
	f.published = findings
	f.progress.Verdict.Store(v)
	for _, finding := range findings {
		if !slices.Contains(last.Findings, finding) {
			f.logFinding(finding)
		}
	}
}

// forgetPromoted drops from the verdict the topics that a command has promoted since, with their findings. Those may
// advise deleting a broken mirror, which would now lose the records that producers have written.
func (f *follower) forgetPromoted(s *state.State) {
	last := f.progress.Verdict.Load()
	if last == nil {
		return
	}
	v := *last
	v.Topics = nil
	for _, t := range last.Topics {
		if stored := s.Topics[t.Name]; stored != nil && stored.FullyFinished && !t.Finished {
			v.Findings = without(v.Findings, assess.FindingsOf(t.Problems))
		} else {
			v.Topics = append(v.Topics, t)
		}
	}
	f.progress.Verdict.Store(&v)
}

func without(all, dropped []assess.Finding) []assess.Finding {
	return slices.DeleteFunc(slices.Clone(all), func(found assess.Finding) bool { return slices.Contains(dropped, found) })
}

// logFinding logs even an error as a warning, because the gateway itself works.
func (f *follower) logFinding(found assess.Finding) {
	f.log.Warn(found.Subject+": "+withKeysForFlags(found.Message), zap.String("severity", string(found.Severity)))
}

// noteOutage stores a temporary error that has lasted, for the status, and logs it now and then.
func (f *follower) noteOutage(err error) {
	if f.phase.Load().state == replicastatus.Promoted {
		return
	}
	f.outage.Store(&outage{time.Now(), err})
	f.logOutage.Do(func() { f.log.Warn("the copy is waiting", zap.Error(err)) })
}
