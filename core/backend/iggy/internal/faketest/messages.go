package faketest

import (
	"context"
	"fmt"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// ToMessages converts a batch as the gateway does.
func ToMessages(t testing.TB, b record.Batch) []message.Message {
	t.Helper()
	b.Bytes = slices.Clone(b.Bytes)
	ms, err := message.FromBatch(context.Background(), nil, b, message.Limits{MaxRecordBytes: math.MaxInt32, MaxBytes: math.MaxInt64})
	require.NoError(t, err)
	return ms
}

// Native returns a message as a native Iggy client writes it.
func Native(payload string, origin uint64) message.Message {
	m := message.Message{Payload: []byte(payload)}
	m.Header.OriginTimestamp, m.Header.PayloadLength = origin, uint32(len(payload))
	return m
}

// Natives returns a native message for each payload.
func Natives(payloads ...string) (ms []message.Message) {
	for _, p := range payloads {
		ms = append(ms, Native(p, 0))
	}
	return ms
}

// LogLines returns the lines of one level, with their fields.
func LogLines(logs *observer.ObservedLogs, level zapcore.Level) []string {
	var all []string
	for _, e := range logs.FilterLevelExact(level).All() {
		all = append(all, fmt.Sprint(e.Message, " ", e.ContextMap()))
	}
	return all
}

// By returns a batch of an idempotent producer.
func By(id int64, sequence int32, values ...string) recordtest.Batch {
	return recordtest.Values(values...).From(id, 0, sequence)
}
