package selftest

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	partitions = 2
	// segmentSize is the smallest that a server accepts.
	segmentSize = 1 << 20
	// retryInterval is the time between two tries of a step that has to succeed eventually.
	retryInterval = 20 * time.Millisecond
)

var pastEnd = iggcon.OffsetPollingStrategy(math.MaxUint64)

// scratch is the temporary topic of one check. Its methods use partition 0 unless they name another.
type scratch struct {
	server     driver.Driver
	topic      driver.Topic
	durability driver.Durability
	replicas   int16 // 0 for all nodes
}

func (s *scratch) settings() driver.TopicSettings {
	return driver.TopicSettings{Partitions: partitions, Retention: driver.KeepAll, Durability: s.durability, SyncOffsets: true, SegmentSize: segmentSize, Replicas: s.replicas}
}

func (s *scratch) create(ctx context.Context) error {
	return eventually(ctx, func() error { return s.server.CreateTopic(ctx, s.topic, s.settings()) })
}

func (s *scratch) describe(ctx context.Context) (details driver.TopicDetails, err error) {
	err = eventually(ctx, func() (err error) { details, err = s.server.Topic(ctx, s.topic); return err })
	return details, err
}

// trySend sends once.
func (s *scratch) trySend(ctx context.Context, partition uint32, messages ...message.Message) (driver.Receipt, error) {
	return s.server.Send(ctx, s.topic, partition, driver.Encode(s.server.Capabilities().Layout, messages))
}

// tryPoll polls once.
func (s *scratch) tryPoll(ctx context.Context, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.Polled, error) {
	return s.server.Poll(ctx, s.topic, partition, from, count)
}

// send stores messages, and checks the offset of the first if the server returns it.
func (s *scratch) send(ctx context.Context, offset uint64, messages ...message.Message) error {
	return eventually(ctx, func() error {
		receipt, err := s.trySend(ctx, 0, messages...)
		if err == nil && receipt.HasOffset && receipt.BaseOffset != offset {
			return fmt.Errorf("a send was confirmed at offset %d instead of %d", receipt.BaseOffset, offset)
		}
		return err
	})
}

func (s *scratch) poll(ctx context.Context, partition uint32, from iggcon.PollingStrategy, count uint32) (polled driver.Polled, err error) {
	err = eventually(ctx, func() (err error) { polled, err = s.tryPoll(ctx, partition, from, count); return err })
	return polled, err
}

// wholeLog is a count for expect that exceeds the messages which it has to return.
const wholeLog = 10

// response is what a poll should return.
type response struct {
	current uint64   // the offset of the partition's last message, or 0 if it has none
	offsets []uint64 // those of the returned messages
}

// expect polls partition 0 for up to count messages, and checks the response.
func (s *scratch) expect(ctx context.Context, from iggcon.PollingStrategy, count uint32, want response) error {
	polled, err := s.poll(ctx, 0, from, count)
	if err != nil {
		return err
	}
	got := make([]uint64, len(polled.Messages))
	for i := range polled.Messages {
		got[i] = polled.Messages[i].Header.Offset
	}
	if polled.Current != want.current || !slices.Equal(got, want.offsets) {
		return fmt.Errorf("a poll returned the offsets %v and the current offset %d instead of %v and %d", got, polled.Current, want.offsets, want.current)
	}
	return nil
}

// payloads returns a message for each payload, with a random id.
func payloads(all ...string) []message.Message {
	messages := make([]message.Message, len(all))
	for i, payload := range all {
		messages[i], _ = message.Encode(&message.Record{Timestamp: time.Now().UnixMilli(), Value: []byte(payload)}, message.RandomID()) // only a size can fail
	}
	return messages
}

// notYet is a finding that the server may still correct, as a cluster does when a node catches up.
type notYet string

func (n notYet) Error() string { return string(n) }

// eventually repeats a step while it fails with notYet or has not reached the server. When
// ctx ends, it returns the last such error.
func eventually(ctx context.Context, step func() error) error {
	var last error
	for range (backoff.Policy{First: retryInterval}).Attempts(ctx) {
		err := step()
		switch transient := driver.IsUnreachable(err) || errors.As(err, new(notYet)); {
		case err != nil && ctx.Err() != nil && last != nil:
			return last
		case !transient, errors.Is(err, driver.ErrFailedRead):
			return err
		}
		last = err
	}
	return last
}

// steps runs steps until one fails.
func steps(all ...func() error) error {
	for _, step := range all {
		if err := step(); err != nil {
			return err
		}
	}
	return nil
}
