//go:build synctests

package simulation

import (
	"cmp"
	"slices"
	"strings"
	"testing"
	"time"
)

const (
	// observationTime is how much older than it says a signal of the run may be.
	observationTime = 4 * time.Second
	// readyLag is the lag that /readyz and the alerts allow.
	readyLag = time.Minute
	// copyTime is how long a record or commit may wait while nothing keeps it from being copied.
	copyTime = readyLag
	// settingsTime is the time between two comparisons of the ACLs, quotas and users.
	settingsTime = 10 * time.Second
)

// replicaJudge turns the signals of migrate into claims for the oracle, and fails the test if one is false.
type replicaJudge struct {
	replicaOracle
	sourceSettings, replicaSettings *settingHistory
	t                               *testing.T
	// removes says that the replica deletes the commits that the source has deleted.
	removes bool
	// positionsJudged is when positions was last called, and recopied when recopy was.
	positionsJudged, recopied time.Time
	// damaged has the topics whose copy a fault may have made useless, and whether that holds back commits.
	damaged map[string]bool
	// copyable and committable say since when nothing has kept a partition's records, and any commit, from being copied.
	copyable    map[place]time.Time
	committable time.Time
	// behind is since when the compacted topic has not been copyable, or zero.
	behind time.Time
}

func newReplicaJudge(t *testing.T, source, replica *replicaSide, removes bool) *replicaJudge {
	return &replicaJudge{
		replicaOracle: replicaOracle{source.history, replica.history}, sourceSettings: &source.settings, replicaSettings: &replica.settings,
		t: t, removes: removes, damaged: map[string]bool{}, copyable: map[place]time.Time{}, committable: time.Now(),
	}
}

// claim says that some of the copy is right as of a time. Nothing is claimed as of the zero time.
type claim struct {
	asOf time.Time
	// topic and group narrow the claim, unless they are empty.
	topic, group string
	// records says that none is missing, exact that there are no others, and commits that the groups have theirs.
	records, exact, commits bool
	// added says that no ACL or quota is missing, and alike that all settings are the same.
	added, alike bool
	// present says that it is not enough if the replica has had the data, and has lost it since.
	present bool
}

// refute returns why a claim is false, or an empty string.
func (j *replicaJudge) refute(c claim) (why string) {
	had := c.asOf
	if c.present {
		had = time.Now()
	}
	if !c.asOf.IsZero() && (c.added || c.alike) {
		why = j.differing(c.asOf, had, c.alike)
	}
	for _, p := range j.source.places() {
		if c.asOf.IsZero() || c.topic != "" && c.topic != p.topic {
			continue
		}
		if c.records {
			why = cmp.Or(why, j.missing(p, c.asOf, had))
		}
		if c.exact {
			why = cmp.Or(why, j.surplus(p, c.asOf))
		}
		for _, group := range replicaGroups {
			if c.commits && cmp.Or(c.group, group) == group {
				why = cmp.Or(why, j.uncommitted(group, p, c.asOf, had))
				if j.removes {
					why = cmp.Or(why, j.leftover(group, p, c.asOf))
				}
			}
		}
	}
	return why
}

func (j *replicaJudge) require(signal string, c claim) {
	j.t.Helper()
	if why := j.refute(c); why != "" {
		j.t.Fatalf("false signal: %s, but %s (as of %s, judged at %s)", signal, why, clockTime(c.asOf), clockTime(time.Now()))
	}
}

// observedBy allows for the interval in which a run observes.
func observedBy(asOf time.Time) time.Time {
	if asOf.IsZero() {
		return asOf
	}
	return asOf.Add(-observationTime)
}

// signals judges the metrics and /readyz.
func (j *replicaJudge) signals(s runSignals) {
	noErrors := s.ready && s.metrics["errors"] == 0
	for _, t := range replicaTopics {
		j.require("lag_seconds is low", claim{asOf: observedBy(s.records(t.name)), topic: t.name, records: true, exact: noErrors})
	}
	j.require("commit_lag_seconds is low", claim{asOf: observedBy(s.commits()), commits: noErrors})
	if asOf := observedBy(s.commits()); noErrors && !asOf.IsZero() {
		j.require("errors is 0", claim{asOf: asOf.Add(-settingsTime), added: !j.removes}) // a replica counts what waits as a difference
		j.require("differences is 0", claim{asOf: asOf.Add(-settingsTime), alike: s.metrics["differences"] == 0})
	}
	if s.ready {
		j.require("/readyz is ok", claim{asOf: observedBy(s.at.Add(-readyLag)), records: true, exact: true, commits: true})
	}
}

// healthy reports whether the signals say that everything is copied as of a time, and the oracle agrees.
// With removals, nothing may differ.
func (j *replicaJudge) healthy(s runSignals, asOf time.Time, removals bool) bool {
	return s.ready && s.metrics["errors"] == 0 && (!removals || s.metrics["differences"] == 0) && s.commits().After(asOf) &&
		!slices.ContainsFunc(replicaTopics, func(t replicaTopic) bool { return !s.records(t.name).After(asOf) }) &&
		j.refute(claim{asOf: asOf, records: true, exact: true, commits: true, added: true, alike: removals, present: true}) == ""
}

// status judges status --check, which has no lag and compares the sides itself.
func (j *replicaJudge) status(p *migrateProcess, report migrateReport) {
	for _, t := range report.Topics {
		if t.Safe {
			j.require("status calls "+t.Name+" safe", claim{asOf: p.began, topic: t.Name, records: true, exact: true})
		}
	}
	for _, g := range report.Groups {
		if g.Safe {
			j.require("status calls "+g.Name+" safe", claim{asOf: p.began, group: g.Name, commits: true})
		}
	}
	if p.err == nil {
		j.require("status --check exits with 0", claim{asOf: p.began, records: true, exact: true, commits: true})
	}
}

func (j *replicaJudge) verification(p *migrateProcess) {
	if p.err == nil {
		j.require("verify exits with 0", claim{asOf: p.began, records: true, exact: true})
	}
}

// finished judges finish, after which nothing is copied any more.
func (j *replicaJudge) finished(p *migrateProcess, report migrateReport) {
	all := claim{asOf: p.began, records: true, exact: true, commits: true, present: true}
	if p.err == nil {
		j.require("finish exits with 0", all)
	}
	for _, all.topic = range report.Finished {
		if !report.names(all.topic) {
			j.require("finish has promoted "+all.topic, all)
		}
	}
}

// promoted judges the times that promote reports. It has to name a topic whose copy is wrong.
func (j *replicaJudge) promoted(report migrateReport) {
	for _, t := range report.Topics {
		j.require("promote calls "+t.Name+" complete", claim{
			asOf: observedBy(t.Complete), topic: t.Name, records: true, exact: !t.Stale && !report.names(t.Name), present: true,
		})
		for _, group := range replicaGroups {
			if !slices.Contains(t.LeftAlone, group) && !report.names(group) && !report.names(t.Name) {
				j.require("promote dates the commits of "+t.Name, claim{asOf: observedBy(t.Commits), topic: t.Name, group: group, commits: true, present: true})
			}
		}
	}
}

// names reports whether a finding is about a topic or group.
func (r migrateReport) names(object string) bool {
	for _, f := range r.Findings {
		if strings.Contains(f.Subject, object) {
			return true
		}
	}
	return false
}

// positions requires that a position arrives only after the records that the source had before it.
func (j *replicaJudge) positions() {
	for r, arrived := range j.replica.of(place{positionTopic, 0}).since {
		written := j.source.of(place{positionTopic, 0}).since[r]
		if arrived.After(j.positionsJudged) && written.After(j.recopied) && len(j.damaged) == 0 {
			asOf := written.Add(-time.Second)
			for _, p := range j.source.places() {
				if why := j.missing(p, asOf, asOf); why != "" && p.topic != positionTopic {
					j.t.Fatalf("overtaken: the replica has the position %v, but %s", r, why)
				}
			}
		}
	}
	j.positionsJudged = time.Now()
}

// progress requires that whatever no fault keeps from being copied is copied in time. After a lost tail, rewinds may wait.
func (j *replicaJudge) progress(active []*replicaOutage, mayWait bool) {
	now := time.Now()
	for _, holds := range j.damaged {
		if holds {
			j.committable = now
		}
	}
	if mayWait || slices.ContainsFunc(active, func(o *replicaOutage) bool { return !o.sparesCommits }) {
		j.committable = now
	}
	for _, p := range j.source.places() {
		blocked := slices.ContainsFunc(active, func(o *replicaOutage) bool { return o.blocks(p) })
		if p.topic == positionTopic {
			blocked = blocked || j.committable.Equal(now)
		} else if p.topic == compactedTopic {
			j.noteTombstones(blocked)
		}
		if _, damaged := j.damaged[p.topic]; blocked || damaged || j.copyable[p].IsZero() {
			j.copyable[p] = now
		}
		due, why := now.Add(-copyTime), ""
		if j.copyable[p].Before(due) {
			why = j.missing(p, due, due)
		}
		for _, group := range replicaGroups {
			if j.copyable[p].Before(due) && j.committable.Before(due) {
				why = cmp.Or(why, j.uncommitted(group, p, due, due))
			}
		}
		if why != "" {
			j.t.Fatalf("stuck: nothing has prevented the copy for %v, but %s (judged at %s)", copyTime, why, clockTime(now))
		}
	}
}

// noteTombstones takes the compacted topic for damaged if it may have been behind for too long. Outages
// add up unless the copy catches up between them.
func (j *replicaJudge) noteTombstones(blocked bool) {
	switch p := (place{compactedTopic, 0}); {
	case !blocked && time.Since(j.copyable[p]) > 2*observationTime:
		j.behind = time.Time{}
	case j.behind.IsZero():
		j.behind = time.Now()
	case time.Since(j.behind) > tombstoneTime/2 && blocked:
		j.damaged[compactedTopic] = true
	}
}

// recopy notes that the operator has deleted a topic's copy. Any other topic has to recover by itself.
func (j *replicaJudge) recopy(topic string) {
	delete(j.damaged, topic)
	j.committable, j.recopied = time.Now(), time.Now()
	for p := range j.copyable {
		if p.topic == topic {
			j.copyable[p] = time.Now()
		}
	}
}
