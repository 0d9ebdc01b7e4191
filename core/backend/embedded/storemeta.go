package embedded

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/embedded/internal/state"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file has the methods of Store for everything but records: topics, committed offsets, groups
// and entries such as ACLs. The helpers do, call and enter (store.go) keep the store open during a
// call, by read-locking s.lifecycle. After enter, the caller must unlock it.

var (
	_ backend.TopicDefaults = (*Store)(nil)
	_ backend.OffsetLimit   = (*Store)(nil)
)

// ClusterID implements backend.Backend.
func (s *Store) ClusterID(context.Context) (string, error) {
	return call(s, func() (string, error) { return s.identity.Cluster(), nil })
}

// LogDir implements backend.Disk. The path is absolute; it is "memory" for a
// store in memory.
func (s *Store) LogDir(context.Context) (backend.LogDir, error) {
	return call(s, func() (backend.LogDir, error) { return s.dir.Describe(), nil })
}

// Sizes implements backend.Disk. It returns the size of each partition's log in bytes.
func (s *Store) Sizes(_ context.Context, id uuid.UUID) ([]int64, error) {
	if err := s.enter(); err != nil {
		return nil, err
	}
	defer s.lifecycle.RUnlock()
	t, err := s.topics.Get(id)
	if err != nil {
		return nil, err
	}
	return t.Sizes(), nil
}

// NewProducerID implements backend.Producers.
func (s *Store) NewProducerID(context.Context) (int64, error) {
	if err := s.enter(); err != nil {
		return -1, err
	}
	defer s.lifecycle.RUnlock()
	return s.producerID.Add(1), nil
}

// Topic implements backend.Topics.
func (s *Store) Topic(_ context.Context, name string) (backend.Topic, error) {
	if err := s.enter(); err != nil {
		return backend.Topic{}, err
	}
	defer s.lifecycle.RUnlock()
	t := s.topics.Named(name)
	if t == nil {
		return backend.Topic{}, backend.ErrUnknownTopic
	}
	return *t.Info(), nil
}

// TopicByID implements backend.Topics.
func (s *Store) TopicByID(_ context.Context, id uuid.UUID) (backend.Topic, error) {
	if err := s.enter(); err != nil {
		return backend.Topic{}, err
	}
	defer s.lifecycle.RUnlock()
	t, err := s.topics.Get(id)
	if err != nil {
		return backend.Topic{}, err
	}
	return *t.Info(), nil
}

// AllTopics implements backend.Topics.
func (s *Store) AllTopics(context.Context) ([]backend.Topic, error) {
	return call(s, func() ([]backend.Topic, error) { return s.topics.List(), nil })
}

// CreateTopic implements backend.Topics.
func (s *Store) CreateTopic(_ context.Context, n backend.NewTopic) (backend.Topic, error) {
	return call(s, func() (backend.Topic, error) { return s.admin.Create(n) })
}

// GrowTopic implements backend.Topics.
func (s *Store) GrowTopic(_ context.Context, id uuid.UUID, total int32) error {
	return s.do(func() error { return s.admin.AddPartitions(id, total) })
}

// AlterTopic implements backend.Topics.
func (s *Store) AlterTopic(_ context.Context, id uuid.UUID, change func(map[string]string) (map[string]string, error)) error {
	// The change may turn a mirror, a read-only copy of another cluster's topic, into an ordinary
	// topic. So wait for calls of WhileMirror, which rely on the topic staying a mirror.
	s.altering.Lock()
	defer s.altering.Unlock()
	return s.do(func() error { return s.admin.Alter(id, change) })
}

// DeleteTopic implements backend.Topics. The topic is gone once its metadata is
// deleted. Its files are deleted next or, if that fails, at the next start.
func (s *Store) DeleteTopic(_ context.Context, id uuid.UUID) error {
	return s.do(func() error { return s.admin.Delete(id) })
}

// AlterTopicDefaults implements backend.TopicDefaults.
func (s *Store) AlterTopicDefaults(_ context.Context, change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	return s.do(func() error { return s.admin.AlterDefaults(change) })
}

// CommitOffsets implements backend.Offsets. At the limit on committed offsets, it returns
// backend.ErrTooLarge for a partition that is new to the group, and for metadata that is longer
// than the stored metadata.
func (s *Store) CommitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	return s.do(func() error { return s.offsets.Commit(ctx, group, commits) })
}

// AdmitOffsets implements backend.OffsetLimit. It checks that the offsets would fit the size limit,
// without storing them. They count against the limit until the store next measures the real size.
func (s *Store) AdmitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	return s.do(func() error { return s.offsets.Admit(ctx, group, commits) })
}

// FetchOffsets implements backend.Offsets.
func (s *Store) FetchOffsets(_ context.Context, group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	return call(s, func() (map[backend.Partition]backend.CommittedOffset, error) { return s.offsets.Fetch(group, ps) })
}

// OffsetGroups implements backend.Offsets.
func (s *Store) OffsetGroups(context.Context) ([]string, error) {
	return call(s, func() ([]string, error) { return state.OffsetGroups(s.meta) })
}

// DeleteOffsets implements backend.Offsets.
func (s *Store) DeleteOffsets(_ context.Context, group string) error {
	return s.do(func() error { return s.offsets.Delete(group) })
}

// ExpireOffsets implements backend.Groups. It deletes the offsets that a group committed before the
// given time, except those of topics for which keep returns true, and returns how many are left.
// keep is called without locks, so it may call the store.
func (s *Store) ExpireOffsets(ctx context.Context, group string, before time.Time, keep func(topic string) bool) (left int, err error) {
	present, err := s.FetchOffsets(ctx, group, nil)
	if err != nil {
		return 0, err
	}
	expiring := map[uuid.UUID]bool{} // by topic
	for p, c := range present {
		if _, checked := expiring[p.Topic]; !checked && state.Expired(c, before) {
			t, err := s.TopicByID(ctx, p.Topic)
			if err != nil && !errors.Is(err, backend.ErrUnknownTopic) {
				return 0, err
			}
			// If the topic is gone, t.Name is "".
			expiring[p.Topic] = keep == nil || !keep(t.Name)
		}
	}
	if !slices.Contains(slices.Collect(maps.Values(expiring)), true) {
		return len(present), nil
	}
	return call(s, func() (int, error) { return s.offsets.RemoveExpired(group, before, expiring) })
}

// SaveGroup implements backend.Groups.
func (s *Store) SaveGroup(_ context.Context, group string, state []byte) error {
	return s.do(func() error { return s.groups.Save(group, state) })
}

// EachGroup implements backend.Groups. It reads a page at a time and holds no lock during the
// callback, so the callback may call the store.
func (s *Store) EachGroup(ctx context.Context, each func(group string, state []byte) error) error {
	for from := ""; ; {
		page, err := call(s, func() ([]state.SavedGroup, error) { return s.groups.Page(from) })
		if err != nil {
			return err
		}
		for _, g := range page {
			if err := ctx.Err(); err != nil {
				return err
			}
			if err := each(g.Name, g.State); err != nil {
				return err
			}
			from = g.Name + "\x00" // the smallest name after this one
		}
		if len(page) == 0 {
			return nil
		}
	}
}

// Entries implements backend.Entries.
func (s *Store) Entries(_ context.Context, kind string) (map[string][]byte, error) {
	return call(s, func() (map[string][]byte, error) { return s.entries.All(kind) })
}

// ChangeEntries implements backend.Entries.
func (s *Store) ChangeEntries(_ context.Context, kind string, changes map[string][]byte) error {
	return s.do(func() error { return s.entries.Change(kind, changes) })
}
