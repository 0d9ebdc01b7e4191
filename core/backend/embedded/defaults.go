package embedded

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/internal/topicdefaults"
	"github.com/iggykafka/gateway/core/topicconfig"
)

var _ backend.TopicDefaults = (*Store)(nil)

// loadDefaults must precede loadTopics, which resolves the topics' configs.
func (s *Store) loadDefaults() error {
	value, err := s.meta.get(entryKey(topicdefaults.Kind, topicdefaults.Name))
	if err == nil {
		_, err = topicdefaults.Load(s.configs, value)
	}
	return err
}

// AlterTopicDefaults implements backend.TopicDefaults.
func (s *Store) AlterTopicDefaults(_ context.Context, change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	if err := s.enter(); err != nil {
		return err
	}
	defer s.life.RUnlock()
	s.admin.Lock()
	defer s.admin.Unlock()
	_, value, err := topicdefaults.Prepare(s.configs, change)
	if err != nil {
		return err
	}
	// It is accepted on a full disk, because it may lower the retention.
	defer s.hurryIfFull()
	if err := s.meta.set(entryKey(topicdefaults.Kind, topicdefaults.Name), value, durable); err != nil {
		return err
	}
	if changed, err := topicdefaults.Load(s.configs, value); !changed {
		return err
	}
	for _, t := range s.byID { // admin keeps the map from changing
		info := t.info.Load()
		s.republish(t, topicValue{Name: t.name, Partitions: info.Partitions, Overrides: info.Overrides})
		s.scheduleFlushes(t)
	}
	return nil
}
