package inspect

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// CheckGrowth names the topics that grow for ever: they have no retention limit for the server to apply, and
// the gateway cannot delete segments on this server.
func (i Inspector) CheckGrowth(ctx context.Context) {
	if i.Server.Capabilities().Segments != nil {
		return
	}
	var growing []string
	for _, stream := range i.Names.Streams() {
		topics, _ := i.Server.Topics(ctx, stream) // CheckTopics reports an error
		for _, t := range topics {
			name, err := i.Names.KafkaName(driver.Topic{Stream: stream, Name: t.Name})
			if err == nil && catalog.Unlimited(driver.Retention{Expiry: t.MessageExpiry, MaxSize: t.MaxTopicSize}) {
				growing = append(growing, name)
			}
		}
	}
	if growing != nil {
		i.note("some topics grow without limit, even if compaction or DeleteRecords hides their records, because the gateway deletes no segments on Iggy 0.8; give them a retention limit, or watch Iggy's disks and copy them to new topics in time",
			named(growing)...)
	}
}
