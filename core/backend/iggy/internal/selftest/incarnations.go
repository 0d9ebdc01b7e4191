package selftest

import (
	"context"
	"errors"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// pinned returns a scratch that refers to the present topic by its creation time. The driver then does not
// mistake a later topic of the same name for it.
func (s *scratch) pinned(ctx context.Context) (*scratch, error) {
	details, err := s.describe(ctx)
	pinned := *s
	pinned.topic.Created = details.CreatedAt
	return &pinned, err
}

// checkIncarnations recreates the topic behind the back of a writer. The driver still has
// that writer's route, so only the server can refuse its send.
func checkIncarnations(ctx context.Context, s *scratch) error {
	old, err := s.pinned(ctx)
	if err != nil {
		return err
	}
	incarnations := s.server.Capabilities().Incarnations
	gone := func(err error) bool { return driver.IsMissing(err) || errors.As(err, new(*driver.Recreated)) }
	return steps(
		func() error { return old.send(ctx, 0, payloads("a")...) },
		func() error { return s.server.DeleteTopic(ctx, s.topic) },
		func() error { return s.create(ctx) },
		func() error { return s.send(ctx, 0, payloads("b", "c")...) },
		func() error {
			if incarnations.Incarnation(s.topic, 0) == incarnations.Incarnation(old.topic, 0) {
				return errors.New("the new partition has the incarnation of the old one")
			}
			return refused(ctx, "a send to the old partition", gone, func() error { _, err := old.trySend(ctx, 0, payloads("d")...); return err })
		},
		func() error {
			return s.expect(ctx, iggcon.FirstPollingStrategy(), wholeLog, response{current: 1, offsets: []uint64{0, 1}})
		},
	)
}
