package selftest

import (
	"context"
	"fmt"
)

// checkSessions repeats the addition of a partition, which shows if it is executed twice.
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
