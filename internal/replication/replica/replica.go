package replica

import (
	"context"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// Settings say what to follow.
type Settings struct {
	// Source has the source's addresses. It is empty if the gateway is no replica.
	Source string
	// Connect returns a client of the source that has not connected yet.
	Connect func(context.Context) (*kgo.Client, error)
	// Rate limits the bytes per second. Zero is no limit.
	Rate int64
	// CompareRate limits the bytes per second of the background comparison; see act.Options.
	CompareRate int64
	Options     pair.Options
}

// Service reports whether this gateway is a replica, and how recent its copy is.
type Service struct{ follower follower }

// askTimeout bounds a call for the controller's status.
const askTimeout = 2 * time.Second

// askStatus asks another gateway for its ownStatus, which has no State if that gateway does not follow.
const askStatus peer.Method[peer.Empty, replicastatus.Status] = "replica.Status"

// Following reports whether the gateway has a source, and has not been promoted. It reads the state,
// and retries until ctx ends.
func (s *Service) Following(ctx context.Context) (bool, error) {
	if s.follower.Source == "" {
		return false, nil
	}
	p, err := s.follower.pair(nil, nil)
	if err != nil {
		return false, err
	}
	defer p.Close()
	own, err := p.ReadTarget(ctx)
	return err == nil && !p.State().Ended() && !p.AllPromoted(own), err
}

// Status implements replicastatus.Reporter. With several gateways, it asks the controller.
func (s *Service) Status(ctx context.Context) *replicastatus.Status {
	if s.follower.Source == "" {
		return nil
	}
	status, why := s.ownStatus(), "the gateway is starting"
	if r := s.follower.target.router; status.State == "" && r.Roles != nil {
		var err error
		why = "the controller is starting, or has no replica.source; give all gateways the same replica section"
		if status, err = scaleout.ToController(ctx, r, askStatus, peer.Empty{}); err != nil {
			why = "the controller, which does the copying, cannot be asked: " + err.Error()
		}
	}
	if status.State == "" {
		status = replicastatus.Status{State: replicastatus.Unknown, Source: s.follower.Source}
		status.Problems = []replicastatus.Problem{{Error: true, Subject: subject, Message: why}}
	}
	// In JSON, the lists are never null.
	status.Mirrors = append([]replicastatus.Mirror{}, status.Mirrors...)
	status.Problems = append([]replicastatus.Problem{}, status.Problems...)
	return &status
}

// ownStatus converts this gateway's verdict to a Status. Its State is empty unless this gateway is the one that
// follows.
func (s *Service) ownStatus() (status replicastatus.Status) {
	f := &s.follower
	phase, v := f.phase.Load(), f.progress.Verdict.Load()
	status = replicastatus.Status{State: phase.state, Source: f.Source, SourceID: phase.sourceID}
	for _, found := range phase.findings {
		status.Problems = append(status.Problems, replicastatus.Problem{
			Error: found.Severity == assess.Error, Subject: found.Subject, Message: found.Message,
		})
	}
	if v == nil {
		return status
	}
	// While the source is unreachable, the verdict grows old, and the clock may have been set back since.
	status.Time = time.Now()
	corrected := func(past time.Time) time.Time { return assess.CorrectTime(past, status.Time) }
	status.Commits, status.Compared = corrected(v.CommitsAsOf), corrected(v.SettingsComparedAt)
	status.RecordsCompared, status.LeftOut = corrected(v.RecordsComparedAsOf), v.Exclusions
	for _, t := range v.Topics {
		if !t.Finished {
			mirror := replicastatus.Mirror{Topic: t.Name, Records: t.Lag, Complete: corrected(t.RecordsAsOf)}
			status.Mirrors = append(status.Mirrors, mirror)
		}
	}
	onlyLag := assess.Verdict{Topics: v.Topics, CommitsAsOf: v.CommitsAsOf} // without findings, only lag makes it unhealthy
	if phase.state != replicastatus.Promoted && onlyLag.Healthy(time.Now()) != nil {
		const message = "it is not known to have all records and commits of a minute ago; " +
			"resolve any other problem, or wait until it has caught up"
		status.Problems = append(status.Problems, replicastatus.Problem{Error: true, Subject: subject, Message: message})
	}
	status.Problems = append(status.Problems, findingsAsProblems(v)...)
	o := f.outage.Load()
	outageGoesOn := o != nil && o.at.After(v.ObservedAt) && time.Since(o.at) < assess.MaxLag
	if outageGoesOn {
		message := "it is retrying: " + o.err.Error() + "; if the source is lost, run migrate promote"
		status.Problems = append(status.Problems, replicastatus.Problem{Subject: subject, Message: message})
	}
	return status
}

func findingsAsProblems(v *assess.Verdict) (problems []replicastatus.Problem) {
	isDifference := map[assess.Finding]bool{}
	for _, p := range v.Problems {
		isDifference[assess.Finding{Severity: p.Severity, Subject: p.Subject, Message: p.Message}] = p.Kind == assess.Differs
	}
	for _, found := range v.Findings {
		problems = append(problems, replicastatus.Problem{
			Error: found.Severity == assess.Error, Subject: found.Subject, Message: withKeysForFlags(found.Message),
			Sensitive: sensitive(found.Subject), Difference: isDifference[found],
		})
	}
	return problems
}

// sensitive reports whether the messages about a subject may name ACLs, quotas, users or configs.
func sensitive(subject string) bool {
	return slices.Contains([]string{assess.ACLSubject, assess.QuotaSubject, assess.UserSubject, assess.ConfigSubject, assess.BrokerSubject}, subject)
}
