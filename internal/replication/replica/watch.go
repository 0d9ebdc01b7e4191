package replica

import (
	"context"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/assess"
	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// watchInterval is the time between two polls of the former source.
const watchInterval = 5 * time.Second

const divergedMessage = "the former source has records that this gateway lacks, so clients may be writing to both; " +
	"keep them away from it, run migrate save, and then empty it or remove replica.source"

// watch polls the former source of a promoted gateway until ctx ends, and reports the topics in which it has records
// that were never copied. It changes neither side. It is no problem if the source is unreachable, or has been emptied.
func (f *follower) watch(ctx context.Context, p *pair.Pair) (err error) {
	w := watcher{pair: p, first: map[cluster.Ref]int64{}}
	for ; err == nil; err = backoff.Sleep(ctx, watchInterval) {
		now, last := w.poll(ctx), f.phase.Load()
		f.phase.Store(now)
		for _, found := range now.findings {
			if !slices.Contains(last.findings, found) {
				f.logFinding(found)
			}
		}
	}
	return err
}

// watcher is one call of watch.
type watcher struct {
	pair *pair.Pair
	// first has each source partition's log end offset in the first poll. Any growth since then is new records, even if
	// the log still ends before the copy does, as it can after it has lost its tail.
	first map[cluster.Ref]int64
}

// poll returns the present findings.
func (w watcher) poll(ctx context.Context) *phase {
	ctx, cancel := context.WithTimeout(ctx, assess.MaxLag)
	defer cancel()
	now := &phase{state: replicastatus.Promoted}
	if own, err := w.pair.ReadTarget(ctx); err == nil {
		_, deleted := w.pair.Mirrors(own)
		now.findings = assess.LeftoverMirrorFindings(deleted)
	}
	if !w.pair.State().Started() || w.pair.Source.Client.Ping(ctx) != nil {
		return now
	}
	s, err := observe.New(w.pair, time.Second).Snapshot(ctx, w.pair.RunsScope())
	if err != nil {
		return now
	}
	for _, t := range s.Topics {
		if w.diverged(s, t) {
			now.findings = append(now.findings, assess.Finding{Severity: assess.Error, Subject: t.Name, Message: divergedMessage})
			now.diverged++
		}
	}
	return now
}

// diverged reports whether the source has records of a topic beyond its copy, or has received any since the first poll.
func (w watcher) diverged(s *observe.Snapshot, t *observe.Topic) (diverged bool) {
	for _, p := range t.Partitions {
		if !p.SourceBounds.Present() {
			continue
		}
		log := p.SourceBounds.Value
		copiedEnd := log.Start // the source's records from here on were never copied
		// The copy counts even if it has been deleted here since.
		if copied := s.State.Partition(p.Name); copied != nil && s.State.Topics[t.Name].SourceID == t.Source.Value.ID {
			copiedEnd = max(copiedEnd, copied.SourcePosition)
		}
		if _, seen := w.first[p.SourceRef()]; !seen {
			w.first[p.SourceRef()] = log.End
		}
		hasGrown := log.End > w.first[p.SourceRef()]
		diverged = diverged || log.End > copiedEnd || hasGrown
	}
	return diverged
}
