package main

import (
	"context"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"time"
)

// relay forwards TCP connections to a server, and delays the server's bytes as a network would.
// The delay does not limit bandwidth: it keeps reading while earlier bytes wait.
type relay struct {
	listener net.Listener
	delay    atomic.Int64 // a time.Duration
	stop     context.CancelFunc
	running  sync.WaitGroup
}

// A connection holds at most relayChunks chunks, which is 8 GB/s at a delay of 2 ms.
const relayChunkBytes, relayChunks = 64 << 10, 256

// chunk is the result of one read from the server.
type chunk struct {
	bytes [relayChunkBytes]byte
	n     int
	due   time.Time
}

var chunks sync.Pool

// startRelay listens on a free loopback port, without delay at first.
func startRelay(ctx context.Context, server string) (*relay, error) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		return nil, err
	}
	r := &relay{listener: listener}
	ctx, r.stop = context.WithCancel(context.WithoutCancel(ctx)) // topics are deleted through it after an interrupt
	r.running.Go(func() {
		for {
			client, err := listener.Accept()
			if err != nil {
				return
			}
			r.running.Go(func() { r.forward(ctx, client, server) })
		}
	})
	return r, nil
}

func (r *relay) address() string { return r.listener.Addr().String() }

func (r *relay) setDelay(d time.Duration) { r.delay.Store(int64(d)) }

func (r *relay) close() {
	r.listener.Close()
	r.stop()
	r.running.Wait()
}

// forward serves a connection until either side closes it.
func (r *relay) forward(ctx context.Context, client net.Conn, address string) {
	defer client.Close()
	server, err := net.DialTimeout("tcp", address, connectTimeout)
	if err != nil {
		return
	}
	defer server.Close()
	defer context.AfterFunc(ctx, func() { client.Close(); server.Close() })()
	r.running.Go(func() {
		_, _ = io.Copy(server, client)
		server.Close()
	})
	queue := make(chan *chunk, relayChunks)
	r.running.Go(func() { r.enqueue(server, queue) })
	if deliver(client, queue) != nil {
		server.Close()
		for range queue { // until enqueue has noticed
		}
	}
}

func (r *relay) enqueue(server io.Reader, queue chan<- *chunk) {
	defer close(queue)
	for {
		c, ok := chunks.Get().(*chunk)
		if !ok {
			c = new(chunk)
		}
		var err error
		if c.n, err = server.Read(c.bytes[:]); err != nil {
			return
		}
		c.due = time.Now().Add(time.Duration(r.delay.Load()))
		queue <- c
	}
}

// deliver writes each chunk when it is due.
func deliver(client io.Writer, queue <-chan *chunk) error {
	sleep, err := newSleeper()
	if err != nil {
		return err
	}
	defer sleep.close()
	for c := range queue {
		if err := sleep.until(c.due); err != nil {
			return err
		}
		if _, err := client.Write(c.bytes[:c.n]); err != nil {
			return err
		}
		chunks.Put(c)
	}
	return nil
}
