package main

import (
	"context"
	"io"
	"net"
	"sync"
)

// maxInFlight is the default number of unanswered requests of Kafka's Java producer.
const maxInFlight = 5

// pipeline sends the requests 0 to n−1 and receives their responses in order, with up to
// maxInFlight requests unanswered. An error or the end of ctx closes the connection.
func pipeline(ctx context.Context, c net.Conn, n int, send, receive func(i int) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	defer context.AfterFunc(ctx, func() { c.Close() })()
	inFlight := make(chan struct{}, maxInFlight)
	var sender sync.WaitGroup
	sender.Go(func() {
		for i := range n {
			select {
			case inFlight <- struct{}{}:
			case <-ctx.Done():
				return
			}
			if err := send(i); err != nil {
				fail(err)
				return
			}
		}
	})
	for i := 0; i < n && ctx.Err() == nil; i++ {
		if err := receive(i); err != nil {
			fail(err)
		}
		select {
		case <-inFlight:
		case <-ctx.Done():
		}
	}
	sender.Wait()
	return context.Cause(ctx)
}

// receiveBuffer holds one response after another.
type receiveBuffer []byte

// newReceiveBuffer touches the buffer's pages, so that their faults are not measured.
func newReceiveBuffer(size int) receiveBuffer {
	b := make([]byte, size)
	for i := 0; i < size; i += 4 << 10 {
		b[i] = 1
	}
	return b
}

// read returns the next n bytes. They are valid until the next call.
func (b *receiveBuffer) read(r io.Reader, n uint32) ([]byte, error) {
	if len(*b) < int(n) {
		*b = make([]byte, n)
	}
	_, err := io.ReadFull(r, (*b)[:n])
	return (*b)[:n], err
}
