package journal

import (
	"context"
	"errors"
	"fmt"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// awaitSaved returns once the log does not end with records that the server failed to
// save (see driver.FailedWrites). That takes a restart of the server. Until then the log must
// be neither read, because it shows those records, nor written.
func (s *stream) awaitSaved(ctx context.Context, l *topicLog, known driver.FailedSend) error {
	if s.caps.FailedWrites == nil {
		return nil
	}
	l.follower.responded() // the check takes five polls, and follows a successful request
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
