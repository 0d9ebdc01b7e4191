package inspect

import (
	"context"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// CheckNativeGroups names the native consumer groups that have an offset but no members, in topics with
// a retention limit. Iggy deletes no segment that ends after a stored offset, and offsets never expire.
// Consumers without a group can block retention too, but Iggy has no request that lists their offsets.
func (i Inspector) CheckNativeGroups(ctx context.Context) {
	var blocking []string
	var failure error
	for _, stream := range i.Names.Streams() {
		topics, err := i.Server.Topics(ctx, stream)
		if err != nil && !driver.IsMissing(err) {
			failure = err
		}
		for _, t := range topics {
			at := driver.Topic{Stream: stream, Name: t.Name}
			_, err := i.Names.KafkaName(at)
			if err != nil || catalog.Unlimited(driver.Retention{Expiry: t.MessageExpiry, MaxSize: t.MaxTopicSize}) {
				continue
			}
			groups, err := i.blockingGroups(ctx, at, t.PartitionsCount)
			if err != nil && !driver.IsMissing(err) {
				failure = err
			}
			blocking = append(blocking, groups...)
		}
	}
	if blocking != nil {
		i.note("the stored offsets of some native consumer groups without members block retention, because Iggy keeps every segment that they have not read; delete each group that has moved to Kafka with `iggy consumer-group delete STREAM TOPIC GROUP`",
			list("native_groups", blocking))
	}
	if failure != nil {
		i.note("some topics could not be checked for native consumer groups that block retention; check again", zap.Error(failure))
	}
}

// blockingGroups returns a description of each group that has no members, but a stored offset in a topic.
func (i Inspector) blockingGroups(ctx context.Context, at driver.Topic, partitions uint32) (blocking []string, _ error) {
	groups, err := i.Server.IdleGroups(ctx, at)
	if err != nil {
		return nil, err
	}
	for _, group := range groups {
		for id := range partitions {
			stored, err := i.Server.HasGroupOffset(ctx, at, id, group)
			if err != nil {
				return blocking, err
			}
			if stored {
				blocking = append(blocking, fmt.Sprintf("%s of %s/%s", group, at.Stream, at.Name))
				break
			}
		}
	}
	return blocking, nil
}
