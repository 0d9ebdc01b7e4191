package iggy

import (
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// formats are the values of iggy.format. An empty value means the first.
var formats = []string{topicconfig.FormatRecord, topicconfig.FormatBatch}

var _ backend.TopicFormats = (*Store)(nil)

// NewTopicFormat implements backend.TopicFormats. Among several gateways, only the controller serves it.
func (e *environment) NewTopicFormat(overrides map[string]string) (string, error) {
	o := e.owner.Load()
	if o == nil {
		return "", backend.ErrNotController
	}
	return o.catalog.NewTopicFormat(overrides)
}

// checkFormat returns an error if a server cannot store topics in the default format.
func (c Config) checkFormat(server driver.Driver) error {
	if err := catalog.CheckBatchServer(server.Capabilities()); err != nil && c.Format == topicconfig.FormatBatch {
		return fmt.Errorf("iggy.format: %w; upgrade Iggy, or set record", err)
	}
	return nil
}
