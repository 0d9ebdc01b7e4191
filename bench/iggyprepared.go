package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"golang.org/x/sync/errgroup"
)

// iggyPreparedClient is preparedClient in Iggy's own protocol. It shows the limit of the Iggy server.
type iggyPreparedClient struct{}

// iggyConns each have one request in flight, and a partition uses only one of them. Iggy 0.9 does not
// take pipelined requests, and Iggy 0.8 holds their responses back with Nagle's algorithm.
type iggyConns []*iggyConn

func (s *iggyServer) connectAll(partitions, bufferSize int) (conns iggyConns, err error) {
	for range min(max(partitions, 1), maxInFlight) {
		c, err := s.connect(bufferSize)
		if err != nil {
			conns.close()
			return nil, err
		}
		conns = append(conns, c)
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
	defer context.AfterFunc(ctx, func() { c.Close() })()
	for _, s := range spans {
		head, rest := r.body(s)
		response, err := c.call(r.command, head, rest)
		// A new partition of Iggy 0.9 is not ready at once.
		for errors.Is(err, errIggyNotAccepted) && wait(ctx, time.Millisecond) {
			response, err = c.call(r.command, head, rest)
		}
		if err == nil {
			err = r.check(s, response)
		}
		if err != nil {
			return cmp.Or(ctx.Err(), err)
		}
	}
	return nil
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
