package selftest

import (
	"context"
	"fmt"
)

// checkSessions sends the same request to add a partition twice, as the driver does after a lost response.
// The number of partitions then shows whether the server has executed it once or twice.
func checkSessions(ctx context.Context, s *scratch) error {
	if err := s.server.Capabilities().Sessions.RehearseRecovery(ctx, s.topic); err != nil {
		return err
	}
	return eventually(ctx, func() error {
		details, err := s.server.Topic(ctx, s.topic)
		if err != nil || details.PartitionsCount == partitions+1 {
			return err
		}
		wrong := fmt.Errorf("a repeated request for one more partition left %d instead of %d", details.PartitionsCount, partitions+1)
		if details.PartitionsCount == partitions {
			return notYet(wrong.Error())
		}
		return wrong
	})
}
