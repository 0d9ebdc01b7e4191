package selftest

import (
	"context"
	"fmt"
	"strings"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/logstart"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// These checks cover what the gateway relies on before it gives records up: see packages logstart and rewrite.

// deletionTime is how long a check waits after a deletion. The server deletes in the background, so a server
// that deletes too much needs some time to show it.
const deletionTime = 300 * time.Millisecond

// fill stores the offsets 0 and 1 in one segment, 2 in the next, and 3 in the active one. The comments below write that
// as [0 1] [2] [3].
func (s *scratch) fill(ctx context.Context) error {
	full := strings.Repeat("x", segmentSize)
	return steps(
		func() error { return s.send(ctx, 0, payloads("a", full)...) },
		func() error { return s.send(ctx, 2, payloads(full)...) },
		func() error { return s.send(ctx, 3, payloads("b")...) },
		func() error { return s.awaitThreeSegments(ctx) },
	)
}

func (s *scratch) awaitThreeSegments(ctx context.Context) error {
	return eventually(ctx, func() error {
		details, err := s.server.Topic(ctx, s.topic)
		if err == nil && details.Partitions[0].SegmentsCount != 3 {
			return notYet(fmt.Sprintf("the statistics count %d segments instead of 3", details.Partitions[0].SegmentsCount))
		}
		return err
	})
}

// deleteSegments asks the server to delete count segments, and expects exactly the offsets in left to stay.
func (s *scratch) deleteSegments(ctx context.Context, count uint32, left []uint64) error {
	return steps(
		func() error { return s.server.Capabilities().Segments.DeleteSegments(ctx, s.topic, 0, count) },
		func() error {
			return eventually(ctx, func() error {
				polled, err := s.tryPoll(ctx, 0, iggcon.FirstPollingStrategy(), 1)
				if err == nil && len(polled.Messages) > 0 && polled.Messages[0].Header.Offset < left[0] {
					return notYet("the oldest segment is still there")
				}
				return err
			})
		},
		func() error { return backoff.Sleep(ctx, deletionTime) },
		func() error {
			return s.expect(ctx, iggcon.OffsetPollingStrategy(0), wholeLog, response{current: left[len(left)-1], offsets: left})
		},
	)
}

func checkSegments(ctx context.Context, s *scratch) error {
	return steps(
		func() error { return s.fill(ctx) },
		func() error { return s.deleteSegments(ctx, 1, []uint64{2, 3}) }, // [0 1] goes
		func() error { return s.deleteSegments(ctx, 5, []uint64{3}) },    // [2] goes, but never the active segment
	)
}

// pin stores the consumer offset that keeps the messages from keep on, in a log that ends at end. Like the
// gateway, it then waits until every node has shown a consumer offset that is not higher.
func (s *scratch) pin(ctx context.Context, keep message.Position, end uint64) error {
	segments := s.server.Capabilities().Segments
	var pin logstart.Pin
	pin.Raise(keep)
	if err := eventually(ctx, func() error { return segments.Pin(ctx, s.topic, 0, pin.Offset()) }); err != nil {
		return err
	}
	return eventually(ctx, func() error {
		stored, ok, err := segments.Pinned(ctx, s.topic, 0)
		if err != nil {
			return err
		}
		if !ok || stored != pin.Offset() {
			return notYet(fmt.Sprintf("the consumer offset %d is not read back", pin.Offset()))
		}
		replicas, err := segments.Pins(ctx, s.topic, 0, end)
		if err != nil {
			return err
		}
		if err := pin.CheckNodes(replicas); err != nil {
			return notYet(err.Error())
		}
		return nil
	})
}

// checkPin checks that a stored consumer offset stops a request that asks for too many segments.
func checkPin(ctx context.Context, s *scratch) error {
	return steps(
		func() error { return s.fill(ctx) },
		func() error { return s.pin(ctx, 2, 4) },                         // keep [2] [3]
		func() error { return s.deleteSegments(ctx, 2, []uint64{2, 3}) }, // one too many, like a late request: only [0 1] goes
		// Add another segment first. Raising the pin may complete the earlier deletion, and a backup node of a
		// cluster refuses a request that has nothing left to delete.
		func() error { return s.send(ctx, 4, payloads(strings.Repeat("x", segmentSize))...) },
		func() error { return s.send(ctx, 5, payloads("c")...) },
		func() error { return s.awaitThreeSegments(ctx) },             // [2] [3 4] [5]
		func() error { return s.pin(ctx, 5, 6) },                      // keep only [5]
		func() error { return s.deleteSegments(ctx, 2, []uint64{5}) }, // [2] and [3 4] go
		func() error { return s.pin(ctx, 4, 6) },                      // an accepted loss lowers it
	)
}

// checkCopies checks that the server can hold a base: a synced topic that can be emptied before its deletion.
func checkCopies(ctx context.Context, s *scratch) error {
	base := *s
	base.topic.Name, base.durability = "copy", driver.DurabilitySynced
	settings := base.settings()
	settings.Partitions = 1
	return steps(
		func() error {
			return eventually(ctx, func() error { return s.server.CreateTopic(ctx, base.topic, settings) })
		},
		func() error { return checkDurability(ctx, &base) },
		func() error { return base.send(ctx, 0, payloads("a", "b")...) },
		func() error {
			eraser := s.server.Capabilities().Eraser
			if eraser == nil {
				return nil
			}
			if err := eventually(ctx, func() error { return eraser.Erase(ctx, base.topic) }); err != nil {
				return fmt.Errorf("purge: %w", err)
			}
			return base.expect(ctx, iggcon.FirstPollingStrategy(), wholeLog, response{current: 0})
		},
	)
}

func checkLeftovers(ctx context.Context, s *scratch) error {
	cleared := driver.Topic{Stream: s.topic.Stream, Name: "cleared"}
	return eventually(ctx, func() error { return s.server.Capabilities().Staging.RehearseCreation(ctx, cleared, s.settings()) })
}
