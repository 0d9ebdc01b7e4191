package embedded

import (
	"github.com/iggykafka/gateway/core/backend/internal/topicdefaults"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// loadDefaults must precede loadTopics, which resolves the topics' configs.
func (a *topicAdmin) loadDefaults() error {
	value, err := a.meta.get(entryKey(topicdefaults.Kind, topicdefaults.Name))
	if err == nil {
		_, err = topicdefaults.Load(a.configs, value)
	}
	return err
}

func (a *topicAdmin) alterDefaults(change func(topicconfig.Defaults) (topicconfig.Defaults, error)) error {
	a.mu.Lock()
	defer a.mu.Unlock()
	_, value, err := topicdefaults.Prepare(a.configs, change)
	if err != nil {
		return err
	}
	// It is accepted on a full disk, because it may lower the retention.
	defer a.disk.hurryIfFull()
	if err := a.meta.set(entryKey(topicdefaults.Kind, topicdefaults.Name), value, durable); err != nil {
		return err
	}
	if changed, err := topicdefaults.Load(a.configs, value); !changed {
		return err
	}
	for _, t := range a.topics.all() {
		info := t.info.Load()
		a.topics.republish(t, topicValue{Name: t.name, Partitions: info.Partitions, Overrides: info.Overrides})
		a.topics.scheduleFlushes(t)
	}
	return nil
}
