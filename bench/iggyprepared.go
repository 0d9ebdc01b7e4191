package main

import (
	"context"
	"errors"
	"fmt"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"golang.org/x/sync/errgroup"
)

// iggyPreparedClient is preparedClient in Iggy's own protocol. It shows the limit of the Iggy server.
type iggyPreparedClient struct{}

// iggyConns keep maxInFlight requests in flight together. Each partition uses only one of them.
type iggyConns []*iggyConn

func (s *iggyServer) connectAll(partitions, bufferSize int) (conns iggyConns, err error) {
	for inFlight := 0; len(conns) == 0 || inFlight < maxInFlight && len(conns) < partitions; {
		c, err := s.connect(bufferSize)
		if err != nil {
			conns.close()
			return nil, err
		}
		conns, inFlight = append(conns, c), inFlight+c.protocol.window()
	}
	return conns, nil
}

func (conns iggyConns) close() {
	for _, c := range conns {
		c.Close()
	}
}

// iggyRequests describes the request for each batch of a workload.
type iggyRequests struct {
	command iggyCommand
	body    func(span) (head, rest []byte)
	check   func(s span, response []byte) error
}

func (conns iggyConns) worker(w workload, shares []share, r iggyRequests) worker {
	divided := make([][]share, len(conns))
	for i, s := range shares {
		divided[i%len(conns)] = append(divided[i%len(conns)], s)
	}
	return worker{close: conns.close, run: func(ctx context.Context) error {
		group, ctx := errgroup.WithContext(ctx)
		for i, c := range conns {
			group.Go(func() error { return r.run(ctx, c, w.spans(divided[i])) })
		}
		return group.Wait()
	}}
}

func (r iggyRequests) run(ctx context.Context, c *iggyConn, spans []span) error {
	send := func(i int) error {
		head, rest := r.body(spans[i])
		return c.send(r.command, head, rest)
	}
	receive := func(i int) error {
		response, err := c.protocol.receive(c, r.command)
		// A new partition of Iggy 0.9 is not ready at once.
		for errors.Is(err, errIggyNotAccepted) && c.protocol.window() == 1 && wait(ctx, time.Millisecond) {
			if err = send(i); err == nil {
				response, err = c.protocol.receive(c, r.command)
			}
		}
		if err != nil {
			return err
		}
		return r.check(spans[i], response)
	}
	return pipeline(ctx, c, len(spans), c.protocol.window(), send, receive)
}

func (iggyPreparedClient) producer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	conns, err := t.iggy.connectAll(len(shares), 1<<10)
	if err != nil {
		return worker{}, err
	}
	payload, encoded := randomBytes(w.size), map[int][]byte{} // by the number of messages
	for _, s := range w.spans(shares) {
		if encoded[s.records] == nil {
			encoded[s.records] = conns[0].protocol.messages(s.records, payload)
		}
	}
	body := func(s span) (head, rest []byte) {
		head = appendIggyTopic(make([]byte, 4), w.topic)
		head = le.AppendUint32(append(head, byte(iggcon.PartitionIdKind), 4), uint32(s.partition))
		head = le.AppendUint32(head, uint32(s.records))
		le.PutUint32(head, uint32(len(head)-4))
		return head, encoded[s.records]
	}
	return conns.worker(w, shares, iggyRequests{iggySend, body, func(span, []byte) error { return nil }}), nil
}

// consumer overlaps its polls, because a poll asks for a number of messages and so the next offset is known.
func (iggyPreparedClient) consumer(_ context.Context, t *target, w workload, shares []share) (worker, error) {
	conns, err := t.iggy.connectAll(len(shares), 2*w.batch)
	if err != nil {
		return worker{}, err
	}
	body := func(s span) (head, rest []byte) {
		b := le.AppendUint32([]byte{byte(iggcon.ConsumerKindSingle), byte(iggcon.NumericId), 4}, 0)
		b = le.AppendUint32(append(appendIggyTopic(b, w.topic), 1), uint32(s.partition))
		b = le.AppendUint64(append(b, byte(iggcon.POLLING_OFFSET)), uint64(s.offset))
		return append(le.AppendUint32(b, uint32(s.records)), 0), nil // no auto-commit
	}
	check := func(s span, polled []byte) error {
		const header = 16 // the partition, its current offset and the number of messages
		if len(polled) < header+s.records*w.size || int(le.Uint32(polled[header-4:])) != s.records {
			return fmt.Errorf("a poll of %d messages at offset %d of partition %d returned %d bytes", s.records, s.offset, s.partition, len(polled))
		}
		return nil
	}
	return conns.worker(w, shares, iggyRequests{iggyPoll, body, check}), nil
}
