package selftest

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func checkMessages(ctx context.Context, s *scratch) error {
	everyByte := make([]byte, 256)
	for i := range everyByte {
		everyByte[i] = byte(i)
	}
	now := time.Now().UnixMilli()
	var sent []message.Message
	for _, r := range []message.Record{
		{Timestamp: now, Key: everyByte[1:], Value: everyByte, Headers: []message.Header{{Name: []byte("z"), Value: []byte{0}}, {Name: []byte("a"), Value: []byte("1")}}},
		{Timestamp: now - 1000, Key: everyByte}, // an envelope
		{Timestamp: now + 1, Value: bytes.Repeat(everyByte, 4096)},
	} {
		m, err := message.Encode(&r, message.RandomID())
		if err != nil {
			return err
		}
		sent = append(sent, m)
	}
	if err := s.send(ctx, 0, sent...); err != nil {
		return err
	}
	polled, err := s.poll(ctx, 0, iggcon.FirstPollingStrategy(), 10)
	if err != nil {
		return err
	}
	if len(polled.Messages) != len(sent) {
		return fmt.Errorf("a poll returned %d of %d messages", len(polled.Messages), len(sent))
	}
	for i, want := range sent {
		switch got := polled.Messages[i]; {
		case !bytes.Equal(got.Payload, want.Payload):
			return errors.New("a payload has changed")
		case !bytes.Equal(got.UserHeaders, want.UserHeaders):
			return errors.New("the user headers have changed")
		case got.Header.Id != want.Header.Id:
			return errors.New("a message id has changed")
		case got.Header.OriginTimestamp != want.Header.OriginTimestamp:
			return errors.New("an origin timestamp has changed")
		}
	}
	return nil
}

func checkOffsets(ctx context.Context, s *scratch) error {
	messages := payloads("a", "b")
	return steps(
		func() error {
			return eventually(ctx, func() error { _, err := s.trySend(ctx, 1, payloads("elsewhere")...); return err })
		},
		func() error { return s.send(ctx, 0, messages...) },
		func() error { return s.send(ctx, 2, messages...) }, // as after a lost response
		func() error { return s.send(ctx, 4, payloads("c")...) },
		func() error {
			return s.expect(ctx, iggcon.FirstPollingStrategy(), wholeLog, response{current: 4, offsets: []uint64{0, 1, 2, 3, 4}})
		},
	)
}

func checkPolls(ctx context.Context, s *scratch) error {
	from := iggcon.OffsetPollingStrategy
	return steps(
		func() error { return s.expect(ctx, from(0), wholeLog, response{current: 0}) },
		func() error { return s.send(ctx, 0, payloads("a", "b", "c")...) },
		func() error { return s.expect(ctx, pastEnd, 1, response{current: 2}) },
		func() error { return s.send(ctx, 3, payloads("d", "e")...) },
		func() error { return s.expect(ctx, from(1), 1, response{current: 4, offsets: []uint64{1}}) },
		func() error { return s.expect(ctx, from(2), 2, response{current: 4, offsets: []uint64{2, 3}}) },
		func() error { return s.expect(ctx, from(4), wholeLog, response{current: 4, offsets: []uint64{4}}) },
		func() error { return s.expect(ctx, from(5), wholeLog, response{current: 4}) },
	)
}

func checkTimestamps(ctx context.Context, s *scratch) error {
	for offset := range uint64(2) {
		if err := s.send(ctx, offset, payloads("a")...); err != nil {
			return err
		}
		time.Sleep(2 * time.Millisecond) // for distinct append times
	}
	polled, err := s.poll(ctx, 0, iggcon.FirstPollingStrategy(), 2)
	if err != nil {
		return err
	}
	if len(polled.Messages) != 2 {
		return fmt.Errorf("a poll returned %d of 2 messages", len(polled.Messages))
	}
	first, second := polled.Messages[0].Header.Timestamp, polled.Messages[1].Header.Timestamp
	if first == 0 || second <= first {
		return fmt.Errorf("two sends got the append times %d and %d", first, second)
	}
	return s.expect(ctx, iggcon.TimestampPollingStrategy(second), 1, response{current: 1, offsets: []uint64{1}})
}

func checkBarrier(ctx context.Context, s *scratch) error {
	sync := func() error {
		return eventually(ctx, func() error { return s.server.Capabilities().Barrier.Sync(ctx, s.topic, 0) })
	}
	return steps(
		sync, // of an empty log
		func() error { return s.send(ctx, 0, payloads("a", "b")...) },
		sync,
		func() error {
			return s.expect(ctx, iggcon.FirstPollingStrategy(), wholeLog, response{current: 1, offsets: []uint64{0, 1}})
		},
	)
}
