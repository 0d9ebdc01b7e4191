//go:build synctests

package simulation

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
)

// This file is the oracle for a replica. It reads the stores of both sides, shares no code with
// migrate, and remembers when each side had each record and commit.
//
// Every signal is a claim that the copy is right as of some time. The source has moved on since, and
// either side may have lost data that no run can know of yet. So a claim is false only if one side
// has had something ever since that time, and the other side has not had it at any moment since.

// place is a partition, on either side.
type place struct {
	topic string
	index int32
}

func (p place) String() string { return fmt.Sprintf("%s/%d", p.topic, p.index) }

// storedRecord is a committed record. Values are unique, and a tombstone has none.
type storedRecord struct {
	offset, timestamp int64
	key, value        string
}

// storedCommit is a group's offset, which a side had until the next one.
type storedCommit struct {
	offset int64
	since  time.Time
}

// noCommit also stands for a commit beyond the end of the log, which no replica can take.
const noCommit = -1

// logState is a partition at one moment.
type logState struct {
	backend.Stable
	id      uuid.UUID
	records []storedRecord
	commits map[string]int64
	// epochs has the leader epoch of each batch, by its last offset.
	epochs map[int64]int32
}

// logHistory is what one side has had in a partition, in all incarnations of its topic.
type logHistory struct {
	now     logState
	created time.Time // when now.id was first seen
	// since has the records that the side has, and until those that it had.
	since, until map[storedRecord]time.Time
	// trimmed are the records that the log start offset has passed.
	trimmed map[storedRecord]bool
	commits map[string][]storedCommit
}

func (h *logHistory) update(at time.Time, now logState) {
	if now.id != h.now.id {
		h.created = at
	}
	if !slices.Equal(now.records, h.now.records) {
		since := make(map[storedRecord]time.Time, len(now.records))
		for _, r := range now.records {
			if since[r] = h.since[r]; since[r].IsZero() {
				since[r] = at
			}
		}
		for r := range h.since {
			if since[r].IsZero() {
				h.until[r], h.trimmed[r] = at, h.trimmed[r] || r.offset < now.Start
			}
		}
		h.since = since
	}
	for _, group := range replicaGroups {
		offset, exists := now.commits[group]
		if !exists || offset > now.End {
			offset = noCommit
		}
		if all := h.commits[group]; len(all) == 0 || all[len(all)-1].offset != offset {
			h.commits[group] = append(all, storedCommit{offset, at})
		}
	}
	h.now = now
}

// exists reports whether the side has had the partition ever since a time.
func (h *logHistory) exists(since time.Time) bool {
	return h.now.id != uuid.Nil && !h.created.After(since)
}

// had reports whether the side has had a record at any moment since a time.
func (h *logHistory) had(r storedRecord, since time.Time) bool {
	return !h.since[r].IsZero() || h.until[r].After(since)
}

// hadSuccessor is had for any later record with the same key.
func (h *logHistory) hadSuccessor(r storedRecord, since time.Time) bool {
	for _, records := range []map[storedRecord]time.Time{h.since, h.until} {
		for later := range records {
			if later.key == r.key && later.offset > r.offset && h.had(later, since) {
				return true
			}
		}
	}
	return false
}

// offsets returns the commits that a group has had since a time, the latest first.
func (h *logHistory) offsets(group string, since time.Time) (offsets []int64) {
	for _, c := range slices.Backward(h.commits[group]) {
		if offsets = append(offsets, c.offset); !c.since.After(since) {
			return offsets
		}
	}
	return append(offsets, noCommit)
}

// sideHistory is the history of the source or of the replica.
type sideHistory map[place]*logHistory

func (s sideHistory) of(p place) *logHistory {
	if s[p] == nil {
		s[p] = &logHistory{until: map[storedRecord]time.Time{}, trimmed: map[storedRecord]bool{}, commits: map[string][]storedCommit{}}
	}
	return s[p]
}

// places returns the partitions that the side has, in order.
func (s sideHistory) places() (places []place) {
	for _, t := range replicaTopics {
		for p := (place{topic: t.name}); s[p] != nil && s[p].now.id != uuid.Nil; p.index++ {
			places = append(places, p)
		}
	}
	return places
}

// observe reads a store. It changes nothing if that fails.
func (s sideHistory) observe(ctx context.Context, b backend.Backend) error {
	topics, err := b.AllTopics(ctx)
	if err != nil {
		return err
	}
	commits := map[string]map[backend.Partition]backend.CommittedOffset{}
	for _, group := range replicaGroups {
		if commits[group], err = b.FetchOffsets(ctx, group, nil); err != nil {
			return err
		}
	}
	states := map[place]logState{}
	for _, t := range topics {
		if !slices.ContainsFunc(replicaTopics, func(known replicaTopic) bool { return known.name == t.Name }) {
			continue
		}
		for index := range t.Partitions {
			p := backend.Partition{Topic: t.ID, Index: index}
			state, err := readLogState(ctx, b, p)
			if err != nil {
				return err
			}
			for group := range commits {
				if c, exists := commits[group][p]; exists {
					state.commits[group] = c.Offset
				}
			}
			states[place{t.Name, index}] = state
		}
	}
	for p := range states {
		s.of(p)
	}
	for p, h := range s {
		h.update(time.Now(), states[p])
	}
	return nil
}

// readLogState relies on each transaction having one batch in a partition. Its marker may be lost.
func readLogState(ctx context.Context, b backend.Backend, p backend.Partition) (s logState, err error) {
	s = logState{id: p.Topic, commits: map[string]int64{}, epochs: map[int64]int32{}}
	if s.Stable, err = b.Stable(ctx, p); err != nil {
		return s, err
	}
	for offset := s.Start; offset < s.End; {
		batches, _, err := b.Read(ctx, backend.Read{Partition: p, Offset: offset, MaxBytes: 1 << 20, AtLeastOne: true})
		if errors.Is(err, backend.ErrOffsetOutOfRange) {
			// Reads from Iggy take time, in which a replica may follow its source's log start offset.
			if now, err := b.Stable(ctx, p); err == nil && now.Start > offset {
				return readLogState(ctx, b, p)
			}
		}
		if err != nil || len(batches) == 0 {
			return s, fmt.Errorf("nothing is read at offset %d of %d: %w", offset, s.End, err)
		}
		for len(batches) > 0 {
			var batch record.Batch
			if batch, batches, err = record.Parse(batches); err != nil {
				return s, err
			}
			offset, s.epochs[batch.LastOffset()] = batch.LastOffset()+1, batch.LeaderEpoch
			aborted := func(a backend.AbortedTransaction) bool { return a.FirstOffset == batch.BaseOffset }
			if batch.Control() || batch.Transactional() && slices.ContainsFunc(s.Aborted, aborted) {
				continue
			}
			if err := batch.Read(ctx, math.MaxInt32, func(r *record.Record) error {
				if at := batch.BaseOffset + int64(r.OffsetDelta); s.Start <= at && at < s.LastStable {
					s.records = append(s.records, storedRecord{at, batch.MaxTimestamp, string(r.Key), abbreviate(r.Value)})
				}
				return nil
			}); err != nil {
				return s, err
			}
		}
	}
	return s, nil
}

// abbreviate replaces the end of a long value with a checksum, so that messages can show it.
func abbreviate(value []byte) string {
	const longest = 100
	if len(value) <= longest {
		return string(value)
	}
	return fmt.Sprintf("%.10q... (%d bytes, CRC %x)", value, len(value), crc32.ChecksumIEEE(value))
}

// replicaOracle judges claims. Its methods return what is wrong, or an empty string.
type replicaOracle struct{ source, replica sideHistory }

// relevant returns the records that a reader must agree on: in a compacted topic, the last of each key.
func (h *logHistory) relevant(p place) []storedRecord {
	if p.topic != compactedTopic {
		return h.now.records
	}
	last := map[string]storedRecord{}
	for _, r := range h.now.records {
		last[r.key] = r
	}
	return slices.Collect(maps.Values(last))
}

// missing names a record that the source has had since asOf, and the replica at no moment since had.
func (o replicaOracle) missing(p place, asOf, had time.Time) string {
	source, replica := o.source.of(p), o.replica.of(p)
	for _, r := range source.relevant(p) {
		switch {
		case source.since[r].After(asOf), replica.had(r, had):
		case source.trimmed[r]: // a power failure has undone its deletion
		case p.topic == compactedTopic && replica.hadSuccessor(r, had):
		case r.value == "" && !slices.ContainsFunc(replica.now.records, func(c storedRecord) bool { return c.key == r.key }):
		default:
			return fmt.Sprintf("the replica lacks the record %v of %v, which the source has had since %s", r, p, clockTime(source.since[r]))
		}
	}
	return ""
}

// surplus names a record that the replica has had since asOf, and that the source had lost, aborted or
// compacted away by then. A replica may keep what the source has trimmed, and topics that it has deleted.
func (o replicaOracle) surplus(p place, asOf time.Time) string {
	source, replica := o.source.of(p), o.replica.of(p)
	for _, r := range replica.relevant(p) {
		switch {
		case !source.exists(asOf), replica.since[r].After(asOf), source.had(r, asOf), source.trimmed[r], r.offset < source.now.Start:
		case p.topic == compactedTopic && (r.value == "" || source.hadSuccessor(r, asOf) || replica.hadSuccessor(r, asOf)):
		default:
			return fmt.Sprintf("the replica has the record %v of %v, which the source has not had since %s", r, p, clockTime(source.until[r]))
		}
	}
	return ""
}

// uncommitted is missing for a group's offset. A replica may keep a commit that the source no longer has.
func (o replicaOracle) uncommitted(group string, p place, asOf, had time.Time) string {
	source, replica := o.source.of(p).offsets(group, asOf), o.replica.of(p).offsets(group, had)
	if !o.source.of(p).exists(asOf) || slices.ContainsFunc(source, func(offset int64) bool { return offset == noCommit || slices.Contains(replica, offset) }) {
		return ""
	}
	return fmt.Sprintf("the replica lacks the commit of %s in %v: it has had %v, and the source %v", group, p, replica, source)
}

func clockTime(t time.Time) string {
	if t.IsZero() {
		return "ever"
	}
	return t.UTC().Format("15:04:05.0000")
}
