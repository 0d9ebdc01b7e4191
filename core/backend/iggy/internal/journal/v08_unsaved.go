package journal

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// awaitSaved waits while the log ends with records that the server has failed to write to its disk.
//
// Such a server still serves those records from memory, but loses them when it restarts; see
// driver.FailedWrites. Until that restart, the log must be neither read nor written. known describes
// the send that has failed, if the caller knows of one.
func (s *stream) awaitSaved(ctx context.Context, l *topicLog, known driver.FailedSend) error {
	if s.caps.FailedWrites == nil {
		return nil
	}
	l.follower.responded() // the previous request succeeded, and the check's five polls must not count as lag
	reported := false
	for attempt := 0; ; attempt++ {
		from, unsaved, err := s.caps.FailedWrites.Unsaved(ctx, l.at, 0, known)
		if unsaved && !reported {
			reported = true
			s.log.Error("the Iggy server failed to write the gateway's journal to its disk; commits and produce requests fail until you free disk space and restart the Iggy server",
				zap.String("stream", l.at.Stream), zap.String("topic", l.at.Name), zap.Uint64("offset", from))
			s.unsaved.Store(true)
			defer s.unsaved.Store(false)
		}
		// The server has been reached, and has shown no unsaved records.
		if !unsaved && !errors.Is(err, backend.ErrUnavailable) && ctx.Err() == nil {
			l.follower.responded()
			return nil // the caller's next poll reports any other error
		}
		if err := pause(ctx, attempt); err != nil {
			if reported {
				return fmt.Errorf("the Iggy server failed to write topic %s to its disk; free disk space and restart it: %w", l.at.Name, err)
			}
			return err
		}
	}
}
