package selftest

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
)

// parkingTime lets a waiting poll reach the server before the message does.
const parkingTime = 200 * time.Millisecond

// watcher is a driver.Watcher of partition 0, which has one message. The channel receives the first
// reported log end offset beyond that message.
type watcher chan uint64

func (watcher) Ends() map[uint32]uint64 { return map[uint32]uint64{0: 1} }

func (watcher) Awaited(int) {}

func (w watcher) Arrived(_ uint32, end uint64) bool {
	if end > 1 {
		select {
		case w <- end:
		default:
		}
	}
	return false
}

// checkArrivals checks that a waiting poll returns when a second message is sent, and not before.
func checkArrivals(ctx context.Context, s *scratch) error {
	if err := s.send(ctx, 0, payloads("a")...); err != nil {
		return err
	}
	if err := s.expect(ctx, iggcon.FirstPollingStrategy(), 1, response{current: 0, offsets: []uint64{0}}); err != nil {
		return err
	}
	ctx, cancel := context.WithCancel(ctx)
	var watching sync.WaitGroup
	defer watching.Wait()
	defer cancel()
	arrived := make(watcher, 1)
	watching.Go(func() { s.server.Capabilities().Arrivals.Watch(ctx, s.topic, arrived) })
	select {
	case end := <-arrived:
		return fmt.Errorf("a waiting poll reported the log end offset %d before the second message was sent", end)
	case <-time.After(parkingTime):
	}
	if err := s.send(ctx, 1, payloads("b")...); err != nil {
		return err
	}
	select {
	case end := <-arrived:
		if end != 2 {
			return fmt.Errorf("a waiting poll reported the log end offset %d instead of 2", end)
		}
		return nil
	case <-ctx.Done():
		return errors.New("no waiting poll reported the message")
	}
}
