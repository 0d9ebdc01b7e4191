package offsetsview

import (
	"context"
	"hash/maphash"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/topicname"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

const (
	// publishTimeout bounds reading a change back from the backend.
	publishTimeout = 5 * time.Second
	// maxTopicTombstones bounds the tombstones for one deleted topic. Beyond it, the log is reset.
	maxTopicTombstones = 50_000
)

// CommitOffsets implements backend.Offsets.
func (v *View) CommitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	commits, own := splitOwn(commits)
	var err error
	if len(commits) > 0 || own == nil {
		err = v.Backend.CommitOffsets(ctx, group, commits)
	}
	if err == nil && own != nil {
		v.positions.set(group, own.CommittedOffset)
	}
	if err == nil && !v.listed.Load() {
		v.listed.Store(true)
	}
	if session := v.log.following(); session != 0 && len(commits) > 0 && !failedjobs.IsBookmarkGroup(group) {
		v.publish(ctx, session, group, func(ctx context.Context, s *scanner) ([]entry, error) {
			return v.committed(ctx, s, group, commits, err != nil)
		})
	}
	return err
}

// committed returns the records for a commit. It reads the offsets back from the backend, so that the last record of a
// key has the stored value even if commits race or are stored only in part. If the commit has failed, only the offsets
// that were stored nevertheless get a record.
func (v *View) committed(ctx context.Context, s *scanner, group string, commits []backend.Commit, failed bool) ([]entry, error) {
	partitions := make([]backend.Partition, len(commits))
	wanted := make(map[backend.Partition]int64, len(commits))
	for i, c := range commits {
		partitions[i], wanted[c.Partition] = c.Partition, c.Offset
	}
	stored, err := s.entries(ctx, group, partitions)
	if err != nil {
		return nil, err
	}
	var entries []entry
	for _, e := range stored {
		if !failed || e.offset.Offset == wanted[e.partition] {
			entries = append(entries, e)
		}
		delete(wanted, e.partition)
	}
	// wanted now has the partitions without a stored offset. Committing a negative offset deletes the stored one, so
	// each such commit gets a tombstone.
	for _, p := range partitions {
		if offset, missing := wanted[p]; !missing || offset >= 0 {
			continue
		}
		delete(wanted, p)
		topic, err := s.topicName(ctx, p.Topic)
		if err != nil {
			return nil, err
		}
		if e := v.tombstone(entry{key: key{group, p}, topic: topic}); topic != "" && e.encodable() {
			entries = append(entries, e)
		}
	}
	return entries, nil
}

func (v *View) tombstone(e entry) entry {
	e.tombstone, e.offset = true, backend.CommittedOffset{CommitTime: v.log.now()}
	return e
}

// publish appends the records that read returns to the log, or resets the log if read fails. For one group, only one
// call runs at a time, so the group's records appear in the order in which their values were stored.
func (v *View) publish(ctx context.Context, session uint64, group string, read func(context.Context, *scanner) ([]entry, error)) {
	// The change is stored even if its client has disconnected.
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), publishTimeout)
	defer cancel()
	lock := &v.publishing[maphash.String(v.seed, group)%uint64(len(v.publishing))]
	lock.Lock()
	defer lock.Unlock()
	s := newScanner(v.Backend)
	entries, err := read(ctx, s)
	if err == nil {
		entries, err = v.withGroupTombstone(ctx, s, group, entries)
	}
	if err != nil {
		v.log.reset()
		return
	}
	v.log.append(session, entries)
}

// withGroupTombstone adds the tombstone of the group itself to changes that have removed its last offset.
// Burrow ignores the tombstones of offsets, and would report the group as failing until its own expiry.
func (v *View) withGroupTombstone(ctx context.Context, s *scanner, group string, changes []entry) ([]entry, error) {
	if !slices.ContainsFunc(changes, func(e entry) bool { return e.tombstone }) {
		return changes, nil
	}
	left, err := s.entries(ctx, group, nil)
	if err != nil || len(left) > 0 {
		return changes, err
	}
	return append(changes, v.tombstone(entry{key: key{group: group}})), nil
}

// DeleteOffsets implements backend.Offsets.
func (v *View) DeleteOffsets(ctx context.Context, group string) error {
	defer v.trackRemovals(ctx, v.ofGroup(ctx, group))()
	err := v.Backend.DeleteOffsets(ctx, group)
	if err == nil {
		v.positions.remove(group)
	}
	return err
}

// ExpireOffsets implements backend.Groups.
func (v *View) ExpireOffsets(ctx context.Context, group string, before time.Time, keep func(string) bool) (int, error) {
	defer v.trackRemovals(ctx, v.ofGroup(ctx, group))()
	left, err := v.Backend.ExpireOffsets(ctx, group, before, keep)
	if position, ok := v.positions.get(group); ok && err == nil {
		if !position.CommitTime.Before(before) || keep != nil && keep(topicname.ConsumerOffsets) {
			return left + 1, nil
		}
		v.positions.remove(group)
	}
	return left, err
}

// DeleteTopic implements backend.Topics.
func (v *View) DeleteTopic(ctx context.Context, id uuid.UUID) error {
	if id == topicID {
		return backend.ErrInternalTopic
	}
	defer v.trackRemovals(ctx, v.ofTopic(ctx, id))()
	return v.Backend.DeleteTopic(ctx, id)
}

// candidates lists the offsets that an operation may remove, by group. ok is false if they cannot all be listed.
type candidates func() (groups [][]entry, ok bool)

func (v *View) ofGroup(ctx context.Context, group string) candidates {
	return func() ([][]entry, bool) {
		entries, err := newScanner(v.Backend).entries(ctx, group, nil)
		if len(entries) == 0 {
			return nil, err == nil
		}
		return [][]entry{entries}, true
	}
}

func (v *View) ofTopic(ctx context.Context, id uuid.UUID) candidates {
	return func() (found [][]entry, ok bool) {
		groups, err := v.Backend.OffsetGroups(ctx)
		s, total := newScanner(v.Backend), 0
		for _, group := range groups {
			entries, err := s.entries(ctx, group, nil)
			var own []entry
			for _, e := range entries {
				if e.partition.Topic == id {
					own = append(own, v.tombstone(e))
				}
			}
			total += len(own)
			if err != nil || total > maxTopicTombstones {
				return nil, false
			}
			if own != nil {
				found = append(found, own)
			}
		}
		return found, err == nil
	}
}

// trackRemovals is called before an operation that removes offsets. The function that it returns
// is called afterwards, and appends a tombstone for each candidate that is gone.
func (v *View) trackRemovals(ctx context.Context, list candidates) (finish func()) {
	var groups [][]entry
	session, ok := v.log.following(), true
	if session != 0 {
		groups, ok = list()
	}
	return func() {
		// If the list is incomplete, or a new session has begun during the operation, the log cannot know what is gone.
		current := v.log.following()
		newSession := current != session && current != 0
		if !ok || newSession {
			v.log.reset()
			return
		}
		for _, entries := range groups {
			group := entries[0].group
			v.publish(ctx, session, group, func(ctx context.Context, _ *scanner) ([]entry, error) {
				left, err := v.Backend.FetchOffsets(ctx, group, nil)
				gone := slices.DeleteFunc(entries, func(e entry) bool { _, ok := left[e.partition]; return ok })
				for i := range gone {
					gone[i] = v.tombstone(gone[i])
				}
				return gone, err
			})
		}
	}
}
