package inspect

import (
	"context"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
)

// reportKept names the topics whose state the journal keeps although they are not served, and those
// that are not served because of such state.
func (i Inspector) reportKept(ctx context.Context, view journal.View) error {
	kept, ambiguous, err := catalog.Absences(ctx, i.Server, i.Names, view)
	if err != nil {
		return err
	}
	for at, reason := range ambiguous {
		i.warn("topic " + at.Stream + "/" + at.Name + " is hidden from Kafka clients, because " + reason.Error())
	}
	if kept != nil {
		i.warn("the gateway keeps the offsets, configs and transactions of topics that have disappeared; restore the stream's name or the topic map, or "+catalog.DiscardAdvice,
			list("kept_topics", kept))
	}
	return nil
}
