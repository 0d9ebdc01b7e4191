//go:build synctests

package simulation

import (
	"slices"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
)

// This file has a source that loses its first files, and what the replica and the operator must do about it.

// onlyCopy is a record that the source has lost at the start of a log, and that the replica had then.
type onlyCopy struct {
	place  place
	offset int64
	// source and replica are the topic's IDs.
	source, replica uuid.UUID
	// losses is the sum of both sides' at that time. A restore can undo the loss, or take the copy.
	losses int
}

// loseFirstFiles takes one or two segments of a partition, after a shutdown or a crash. After a crash, the
// source may not know how far the files reached, and then loses its tail too.
func (s *replicaScene) loseFirstFiles() *replicaOutage {
	places := s.source.history.places()
	if len(places) == 0 {
		return nil
	}
	lost, files, graceful := pick(s.random, places...), 1+s.random.IntN(2), s.random.IntN(2) == 0 && s.source.writable()
	// A compacted topic may remove tombstones for the records that return.
	mayReturn := graceful && lost.topic != compactedTopic && s.random.IntN(2) == 0
	id := backend.Partition{Topic: s.source.history.of(lost).now.id, Index: lost.index}
	crash := func() {
		if graceful {
			s.resume()
			s.source.Stop()
		}
		_, bringBack := s.source.HideSegments(id, files)
		if mayReturn {
			s.lostFiles = append(s.lostFiles, bringBack)
		}
	}
	return s.powerOff(s.source, crash, func(p place, old, now logState) {
		if p != lost {
			return
		}
		if now.End < old.End || !graceful && now.Start >= old.End-1 { // a marker may have taken the place of the last batch
			s.judge.damaged[p.topic], s.tailLost = true, true
		}
		s.replica.observe()
		replica := s.replica.history.of(p).now
		i := slices.IndexFunc(replica.records, func(r storedRecord) bool { return old.Start <= r.offset && r.offset < now.Start })
		if i >= 0 && slices.Contains(old.records, replica.records[i]) {
			s.log.Infof("only the replica has %v of %v", replica.records[i], p)
			s.onlyCopies = append(s.onlyCopies, onlyCopy{p, replica.records[i].offset, now.id, replica.id, s.source.losses + s.replica.losses})
		}
	})
}

func (s *replicaScene) requireOnlyCopies() {
	for _, c := range s.onlyCopies {
		source, replica := s.source.history.of(c.place).now, s.replica.history.of(c.place).now
		if source.id == c.source && replica.id == c.replica && s.source.losses+s.replica.losses == c.losses && replica.Start > c.offset {
			s.t.Fatalf("lost: the replica has deleted the only copy of offset %d of %v", c.offset, c.place)
		}
	}
}

// resolveLostStarts brings back the files that can be found, and accepts every other loss. A power failure can cause one too.
func (s *replicaScene) resolveLostStarts() {
	if len(s.lostFiles) > 0 {
		s.log.Info("the operator restores the source's files")
		s.source.observe()
		for _, bringBack := range s.lostFiles {
			bringBack()
		}
		s.boot(s.source)
	}
	s.lostFiles, s.onlyCopies = nil, nil
	const unclean = 1
	req := &kmsg.ElectLeadersRequest{ElectionType: unclean, TimeoutMillis: 60_000}
	for _, p := range s.source.history.places() {
		req.Topics = append(req.Topics, kmsg.ElectLeadersRequestTopic{Topic: p.topic, Partitions: []int32{p.index}})
	}
	for _, t := range ask[*kmsg.ElectLeadersResponse](s.source, 1, req).Topics {
		if result := t.Partitions[0]; result.ErrorCode != kerr.ElectionNotNeeded.Code {
			require.Zero(s.t, result.ErrorCode, "stuck: accept-loss fails")
			s.log.Infof("the operator accepts a loss in %s/%d: %s", t.Topic, result.Partition, *result.ErrorMessage)
		}
	}
}
