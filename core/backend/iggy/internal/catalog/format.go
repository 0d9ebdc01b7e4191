package catalog

import (
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// A topic's format is stored under its id, in the commit that first stores its entry, and nothing
// changes it afterwards. No gateway serves the topic before that commit, so all agree on the format
// of every message. A topic without a stored format has topicconfig.FormatRecord.
//
// Until then, the format waits among the topic's pending configs. The commit that stores those
// also raises the journal's version, before the topic exists in Iggy. Releases that do not know the
// batch format stop when they read it, whether they are starting, standing by or active.

// NewTopicFormat implements backend.TopicFormats.
func (c *Catalog) NewTopicFormat(overrides map[string]string) (string, error) {
	_, set := overrides[topicconfig.Format]
	mirror := overrides[topicconfig.MirrorSource] != ""
	switch {
	case set && topicconfig.FormatOf(overrides) != topicconfig.FormatBatch:
		if mirror {
			return "", &backend.ConfigError{Name: topicconfig.Format, Reason: "a mirror needs the batch format, because only that can keep its source's offsets"}
		}
		return topicconfig.FormatRecord, nil
	case !set && !mirror && !c.deps.BatchByDefault:
		return "", nil
	}
	if err := c.checkBatchFormat(); err != nil {
		return "", &backend.ConfigError{Name: topicconfig.Format, Reason: err.Error()}
	}
	return topicconfig.FormatBatch, nil
}

// checkBatchFormat returns why no topic can be created in the batch format now. Standbys write
// nothing, so their releases are unknown.
func (c *Catalog) checkBatchFormat() error {
	if err := CheckBatchServer(c.caps); err != nil {
		return err
	}
	for _, m := range protocol.ReadMembers(c.deps.Meta) {
		if !m.Promoted && m.JournalVersion < journal.BatchVersion {
			return fmt.Errorf("gateway %d at %s runs a release without the batch format; upgrade all gateways, including standbys, first", m.Node, m.Address)
		}
	}
	return nil
}

// CheckBatchServer returns why a server cannot store the batch format, or nil.
func CheckBatchServer(caps driver.Capabilities) error {
	if caps.FailedWrites != nil || caps.TornWrites != nil {
		return fmt.Errorf("the batch format needs Iggy 0.9 or later, because Iggy %s does not report where it stores a message, and can reuse offsets after a crash", caps.Protocol)
	}
	return nil
}
