package main

import (
	"cmp"
	"context"
	"io"
	"net"
	"time"

	"golang.org/x/sync/errgroup"
)

// loopbackCopy sends bytes over loopback TCP connections to readers that discard them. This is the
// physical limit for a client and a server on this machine. The CPU time is that of both ends.
func loopbackCopy(ctx context.Context, bytes int64, connections int, put sink) error {
	const chunk = 1 << 20
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return err
	}
	defer listener.Close()
	group, running := errgroup.WithContext(ctx)
	var steps []func() (int, error)
	for range connections {
		writer, err := net.Dial("tcp", listener.Addr().String())
		if err != nil {
			return err
		}
		defer writer.Close()
		reader, err := listener.Accept()
		if err != nil {
			return err
		}
		defer reader.Close()
		defer context.AfterFunc(running, func() { writer.Close(); reader.Close() })()
		out, in := newReceiveBuffer(chunk), newReceiveBuffer(chunk)
		steps = append(steps, func() (int, error) { return writer.Write(out) }, func() (int, error) { return io.ReadFull(reader, in) })
	}

	chunks := max(1, bytes/chunk/int64(connections))
	begin, cpu := time.Now(), ownCPU()
	for _, step := range steps {
		group.Go(func() error {
			for range chunks {
				if _, err := step(); err != nil {
					return err
				}
			}
			return nil
		})
	}
	if err := group.Wait(); err != nil {
		return cmp.Or(ctx.Err(), err)
	}
	mb := float64(chunks*chunk*int64(connections)) / 1e6
	put("loopback copy", "MB/s", mb/time.Since(begin).Seconds())
	put("loopback copy CPU", "ms/MB", (ownCPU()-cpu).Seconds()*1e3/mb)
	return nil
}
