package journal

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// ErrNoJournal is returned by Read if no gateway has used the stream yet.
var ErrNoJournal = errors.New("the stream has no journal")

// Read returns the content of the journal in a stream. It writes nothing and does not
// take the lease, so it can run beside the owner. It may fail while the owner starts a
// new generation. It is for the gateway's own tools.
func Read(ctx context.Context, server driver.Storage, stream string) (View, error) {
	found, err := generations(ctx, server, stream)
	if err != nil && !driver.IsMissing(err) {
		return nil, err
	}
	var lost error
	for _, g := range found {
		l := newTopicLog(server, stream, g.number, zap.NewNop())
		if err := l.replay(ctx, nil); err != nil {
			return nil, fmt.Errorf("journal in stream %s: %w", stream, err)
		}
		if l.state.marked {
			// Without an owner that has written recently, the stored terms are outdated. Remove them, so that
			// SlowWrite does not report writes that were slow long ago.
			if _, ok := l.state.terms(); !ok || l.state.released || time.Since(l.written) > lease.SlowMemory {
				l.state.content.pairs.Set(graceKey, nil)
			}
			return l.state.content, nil
		}
		lost = cmp.Or(lost, l.checkUnused())
	}
	return nil, cmp.Or(lost, ErrNoJournal)
}
