package migrate

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// Lag is how far a run was behind the source when it last compared both sides.
type Lag struct {
	Topics []TopicLag
	// Commits is when the source had the commits that the target has. It is zero if that is unknown.
	Commits time.Time
	// Errors are the findings that keep something from being copied.
	Errors []Finding
}

// TopicLag is the lag of a topic that is being copied.
type TopicLag struct {
	Name string
	// Offsets is the number of source offsets that are left to copy.
	Offsets int64
	// Complete is when the source had no more than the target has now. It is zero if that is unknown.
	Complete time.Time
}

// Ready returns nil if everything is being copied, and nothing is more than a minute behind.
func (l *Lag) Ready() error {
	if l == nil {
		return errors.New("the run is starting")
	}
	if len(l.Errors) > 0 {
		return fmt.Errorf("%s: %s", l.Errors[0].Subject, l.Errors[0].Message)
	}
	for _, t := range l.Topics {
		if time.Since(t.Complete) > maxLag {
			return fmt.Errorf("the topic %s is more than a minute behind", t.Name)
		}
	}
	if time.Since(l.Commits) > maxLag {
		return errors.New("the commits are more than a minute behind")
	}
	return nil
}

// recency tracks how recent a topic's copy is. The copy of a busy topic never has the latest
// records, so it is as recent as the last mark that it has reached.
type recency struct {
	complete time.Time
	next     *mark
}

func (c *recency) advance(s *survey, t *topic) {
	now := markOf(s.began, t.source.Partitions(), s.from)
	for _, k := range []*mark{c.next, now} {
		if k == nil || k.unreached(s) == "" {
			if c.next = now; k != nil {
				c.complete = k.at
			}
		}
	}
}

// publishLag gives the lag to the Progress. For mirrors, it also stores it now and then, for promote.
func (r *run) publishLag(ctx context.Context, s *survey) error {
	lag, recent := &Lag{Commits: s.began}, map[*state.Topic]*recency{}
	if r.same() {
		lag.Commits = r.groups.gate.passedAt
	}
	entries := r.groupEntries(s)
	for _, t := range s.topics {
		if t.state != nil && t.state.Finished {
			continue
		}
		c := r.recent[t.state]
		if c == nil || t.state == nil {
			if c = new(recency); t.state != nil && t.state.Complete > 0 {
				c.complete = time.UnixMilli(t.state.Complete)
			}
		}
		c.advance(s, t)
		recent[t.state], lag.Topics = c, append(lag.Topics, TopicLag{t.name, s.lag(t), c.complete})
		if r.same() && t.state != nil && c.complete.Sub(time.UnixMilli(t.state.Complete)) >= 2*r.Interval {
			entries = append(entries, &state.Complete{Topic: t.name, Time: c.complete.UnixMilli()})
		}
	}
	for _, f := range r.findings.sorted() {
		if f.Severity == Error {
			lag.Errors = append(lag.Errors, f)
		}
	}
	r.recent = recent
	r.Progress.Lag.Store(lag)
	return r.log.Append(ctx, entries...)
}
