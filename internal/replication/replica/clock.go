package replica

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
)

// The state says up to which time each mirror has the source's records and commits, and promote tells the operator from
// that how much a failover loses. Say that a clock which is an hour ahead stores 11:00 at 10:00, and that the source then
// fails. Until 11:00 that time is visibly wrong. Afterwards it looks true, and hides an hour of lag.
//
// A run overwrites such times in its next review, but makes none while the source is unreachable. So this file erases
// them, which makes the lag unknown.

// isDueForErasure reports whether a time is between five minutes and a day ahead of the wall clock.
//
// Erasing has a cost: without the source the time cannot be replaced, and promote is about to need it. The present
// clock may also be the one that is wrong. So a time stays if it is less than five minutes ahead, which commands
// tolerate. It also stays if the clock is far from reaching it, as after a boot with the date 1970.
func isDueForErasure(unixMs int64) bool {
	ahead := time.Until(time.UnixMilli(unixMs))
	return 5*time.Minute < ahead && ahead < 24*time.Hour
}

// eraseFutureTimes erases the times that are due for it. It needs only the target, and does nothing unless the last
// claim is a gateway's.
func eraseFutureTimes(ctx context.Context, p *pair.Pair) error {
	s := p.State()
	var entries []state.Entry
	for _, name := range slices.Sorted(maps.Keys(s.Topics)) {
		topic := s.Topics[name]
		if isDueForErasure(topic.RecordsAsOfMs) {
			entries = append(entries, &state.RecordsAsOf{Topic: name})
		}
		if isDueForErasure(topic.CommitStatus.AsOfMs) {
			entries = append(entries, &state.CommitStatus{Topic: name, SwitchedGroups: topic.CommitStatus.SwitchedGroups})
		}
	}
	if len(entries) == 0 || !s.Claim.ByGateway() {
		return nil
	}
	// Only the holder of the latest claim may append, and this attempt has started no run that would have stored one. So it
	// repeats the last claim. That fails if a command has taken over since the state was read.
	if err := p.StateLog.ClaimForGateway(ctx, s.Claim, s.Generation()); err != nil {
		return err
	}
	return p.StateLog.Append(ctx, entries...)
}

// hasStoredFutureTimes reports whether the present attempt has made a review whose time now lies in the future, because
// the clock has been set back since.
func (f *follower) hasStoredFutureTimes(attemptBeganAt time.Time) bool {
	last := f.progress.Verdict.Load()
	return last != nil && last.ObservedAt.After(attemptBeganAt) && isDueForErasure(last.ObservedAt.UnixMilli())
}
