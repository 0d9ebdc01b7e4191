//go:build synctests

package simulation

import (
	"fmt"
	"slices"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

// A seed of TestReplica ends with one of the irreversible steps.

// fleetPlace is where the idempotent producers write that run through a promotion.
var fleetPlace = place{busyTopic, 0}

// startFleet returns producers that have written one batch to the source.
func (s *replicaScene) startFleet() (fleet []*rawProducer) {
	for range 4 {
		producer, err := s.source.newProducer(nil)
		require.NoError(s.t, err)
		require.NoError(s.t, s.source.produce(producer, fleetPlace, s.applications.records(fleetPlace)...))
		fleet = append(fleet, producer)
	}
	return fleet
}

// promote loses the source for good, amid other faults.
func (s *replicaScene) promote(fleet []*rawProducer) {
	for range s.random.IntN(4) {
		s.strike(s.upTo(20 * time.Second))
		s.wait(s.upTo(10 * time.Second))
	}
	s.log.Info("the source is lost")
	s.source.observe()
	s.source.Kill()
	s.active = slices.DeleteFunc(s.active, func(o *replicaOutage) bool { return o.needsSource || o.subject == s.source.name })
	s.ending = true
	s.heal(func(*replicaOutage) bool { return true })
	s.wait(s.upTo(5 * time.Second))

	full := s.replica.Config.Storage.Backend == "embedded" && s.random.IntN(3) == 0
	if s.wait(time.Until(s.replica.fullUntil) + time.Millisecond); full {
		s.active = append(s.active, s.fillDisk(s.replica))
		s.active[len(s.active)-1].until = time.Now().Add(time.Hour)
		s.log.Info(struck, ": the disk is full at the promotion")
		s.wait(diskCheckTime)
	}
	s.replica.observe()
	before := slices.Clone(s.replica.history.of(fleetPlace).now.records)
	p := s.migrate("promote")
	report := s.await(p)
	require.NoError(s.t, p.err, "stuck: promote fails")
	require.Len(s.t, report.Topics, len(replicaTopics), "promoted topics")
	s.judge.promoted(report)
	for _, at := range s.replica.history.places() {
		log := s.replica.history.of(at).now
		for group, offset := range log.commits {
			require.LessOrEqual(s.t, offset, log.End, "lost: %s would skip records of the promoted %v", group, at)
		}
	}
	s.heal(func(*replicaOutage) bool { return true })
	s.wait(time.Until(s.replica.fullUntil))
	s.produceThroughPromotion(fleet)
	for _, r := range before {
		if !s.source.history.of(fleetPlace).trimmed[r] {
			require.Contains(s.t, s.replica.history.of(fleetPlace).now.records, r, "lost: the promotion has deleted a record")
		}
	}
	if s.service != nil {
		s.await(s.service)
	}
}

// produceThroughPromotion mixes producers that have kept running with restarted ones.
func (s *replicaScene) produceThroughPromotion(running []*rawProducer) {
	s.log.Info(struck, ": producers run through the promotion")
	var restarted []*rawProducer
	for range 2 * len(running) {
		producer, err := s.replica.newProducer(nil)
		require.NoError(s.t, err)
		restarted = append(restarted, producer)
	}
	var acknowledged, stored []string
	for i, producer := range slices.Concat(restarted, restarted, running, running, restarted) {
		value := fmt.Sprint("promoted ", i)
		require.NoError(s.t, s.replica.produce(producer, fleetPlace, recordtest.Record{Value: []byte(value)}), "a producer fails after the promotion")
		acknowledged = append(acknowledged, value)
	}
	s.replica.observe()
	for _, r := range s.replica.history.of(fleetPlace).now.records {
		if r.key == "" {
			stored = append(stored, r.value)
		}
	}
	if !slices.Equal(acknowledged, stored) {
		s.t.Fatalf("lost: %d records were acknowledged after the promotion, and %d are stored", len(acknowledged), len(stored))
	}
}

// finish stops the applications and finishes the migration, with faults before and during that. Without any, it must succeed.
func (s *replicaScene) finish() {
	faults := s.random.IntN(4)
	for range faults / 2 {
		s.strike(s.upTo(20 * time.Second))
		s.wait(s.upTo(20 * time.Second))
	}
	s.quiet = true
	s.wait(time.Second + s.upTo(5*time.Second))
	s.ending = true
	flags := []string{"--timeout", "20s", fmt.Sprint("--wait=", s.random.IntN(2) == 0)}
	if !s.inside { // only a replica inside the gateway removes the ACLs that the source has revoked
		flags = append(flags, "--accept", "acls")
	}
	p := s.migrate("finish", flags...)
	if faults%2 == 1 {
		time.Sleep(s.upTo(2 * time.Second))
		s.strike(s.upTo(10 * time.Second))
	}
	report := s.await(p)
	if faults == 0 {
		require.NoError(s.t, p.err, "stuck: finish fails")
	}
	s.heal(func(*replicaOutage) bool { return true })
	s.judge.finished(p, report)
}
