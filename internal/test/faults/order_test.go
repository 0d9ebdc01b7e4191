package faults

import (
	"encoding/binary"
	"fmt"
	"slices"
	"strconv"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// Real clients decide for themselves how many requests they have in flight; internal/clienttest/fixtures tests those.
// This producer always sends five to new partitions before it reads a response.
func TestNoRequestOvertakesOneThatARuleActsOn(t *testing.T) {
	t.Parallel()
	const delay = 30 * time.Millisecond // long enough for the server to read ahead
	scenarios := map[string][]fault{
		"error":           {{Error: injected, Times: 1}},
		"errors":          {{Error: "NOT_ENOUGH_REPLICAS", Times: 7}},
		"second-fails":    {{Error: injected, Skip: 1, Times: 1}},
		"retry-fails":     {{Error: injected, Times: 1}, {Error: "REQUEST_TIMED_OUT", Skip: 4, Times: 1}},
		"delay":           {{Delay: delay, Times: 1}},
		"late-error":      {{Delay: delay, Error: injected, Times: 1}},
		"error-sent-late": {{Delay: delay, After: true, Times: 1}, {Error: injected, Times: 1}},
		"stored":          {{Error: "REQUEST_TIMED_OUT", After: true, Times: 1}},
		"stored-often":    {{Error: "NOT_ENOUGH_REPLICAS_AFTER_APPEND", After: true, Times: 7}},
		"stored-or-not":   {{Error: injected, Skip: 1, Times: 1}, {Error: "REQUEST_TIMED_OUT", After: true, Times: 3}},
		"close":           {{Close: true, Times: 1}},
		"lost":            {{Close: true, After: true, Delay: delay, Times: 1}},
		"error-lost":      {{Close: true, After: true, Delay: delay, Times: 1}, {Error: injected, Times: 1}},
	}
	for name, store := range map[string]gatewaytest.Option{
		"synced": gatewaytest.Config(func(c *app.Config) {
			c.Storage.Backend, c.Storage.Dir = "embedded", t.TempDir()
			c.Storage.Sync = true
		}),
		"iggy": gatewaytest.Iggy(iggytest.StandIn(t).Address(), "faults"),
	} {
		t.Run(name, func(t *testing.T) {
			g := start(t, store)
			for scenario, faults := range scenarios {
				// With a second topic, a failed request still reaches the store, and so overlaps with the next.
				for version, count := range map[int16]int{12: 1, 13: 2} {
					t.Run(fmt.Sprint(scenario, count), func(t *testing.T) {
						var topics []topic
						for i := range count {
							topics = append(topics, g.create(t, fmt.Sprint(scenario, count, "-", i)))
						}
						var rules []*gatewaytest.FaultRule
						for _, f := range faults {
							f.API, f.Topic = "Produce", topics[0].name
							rules = append(rules, g.Add(t, f))
						}
						g.produceFive(t, version, topics)
						for i, rule := range rules {
							require.Equal(t, faults[i].Times, rule.Fired())
						}
						for _, p := range topics {
							require.Equal(t, []string{"0", "1", "2", "3", "4"}, g.stored(t, p))
						}
					})
				}
			}
		})
	}
}

func TestAStoredBatchIsAcknowledgedHoweverLateItsRetry(t *testing.T) {
	t.Parallel()
	g := start(t)
	p, conn := g.create(t, "orders"), g.dial(t, "producer")
	producer := call[*kmsg.InitProducerIDResponse](t, conn, kmsg.NewPtrInitProducerIDRequest())
	write := func(sequence int32) kmsg.ProduceResponseTopicPartition {
		batch := oneRecord.From(producer.ProducerID, producer.ProducerEpoch, sequence)
		return call[*kmsg.ProduceResponse](t, conn, produceRequest(13, batch, p)).Topics[0].Partitions[0]
	}
	g.Add(t, fault{API: "Produce", Error: "REQUEST_TIMED_OUT", After: true, Skip: 1, Times: 1})
	for sequence := range int32(9) {
		require.Equal(t, sequence == 1, write(sequence).ErrorCode != 0)
	}
	retry := write(1)
	require.Zero(t, retry.ErrorCode)
	require.EqualValues(t, 1, retry.BaseOffset)
	require.Zero(t, write(9).ErrorCode)
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, write(0).ErrorCode, "no rule has failed this batch")
	require.Len(t, g.stored(t, p), 10)
}

// After a permanent error, a producer may reuse the failed batch's sequences for other records.
func TestAWithheldSuccessDoesNotAcknowledgeAnotherBatch(t *testing.T) {
	t.Parallel()
	g := start(t)
	p, conn := g.create(t, "orders"), g.dial(t, "producer")
	producer := call[*kmsg.InitProducerIDResponse](t, conn, kmsg.NewPtrInitProducerIDRequest())
	write := func(sequence int32, values ...string) int16 {
		batch := recordtest.Values(values...).From(producer.ProducerID, producer.ProducerEpoch, sequence)
		return call[*kmsg.ProduceResponse](t, conn, produceRequest(13, batch, p)).Topics[0].Partitions[0].ErrorCode
	}
	g.Add(t, fault{API: "Produce", Error: "INVALID_RECORD", After: true, Times: 1})
	require.Equal(t, kerr.InvalidRecord.Code, write(0, "a"))
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, write(0, "b", "c"))
	require.Len(t, g.stored(t, p), 1)
	for i := range int32(5) { // so that the partition forgets the first batch
		require.Zero(t, write(1+i, "later"))
	}
	require.Equal(t, kerr.OutOfOrderSequenceNumber.Code, write(0, "b"))
	require.Zero(t, write(0, "a"))
}

// produceFive sends five batches to each topic as an idempotent producer, and retries until all are acknowledged.
func (g *gateway) produceFive(t *testing.T, version int16, topics []topic) {
	producer := call[*kmsg.InitProducerIDResponse](t, g.dial(t, "producer"), kmsg.NewPtrInitProducerIDRequest())
	pending := make([][]topic, handler.MaxOverlap) // by sequence
	for sequence := range pending {
		pending[sequence] = slices.Clone(topics)
	}
	for round := 0; slices.ContainsFunc(pending, func(left []topic) bool { return len(left) > 0 }); round++ {
		require.Less(t, round, 10)
		conn := g.dial(t, "producer")
		var sent []int
		for sequence, left := range pending {
			batch := recordtest.Values(strconv.Itoa(sequence)).From(producer.ProducerID, producer.ProducerEpoch, int32(sequence))
			if len(left) > 0 && conn.Send(produceRequest(version, batch, left...)) == nil {
				sent = append(sent, sequence)
			}
		}
		for i, sequence := range sent {
			frame, err := conn.ReadFrame()
			if err != nil {
				break // a rule has closed the connection
			}
			require.EqualValues(t, i+1, binary.BigEndian.Uint32(frame))
			resp := &kmsg.ProduceResponse{Version: version}
			require.NoError(t, resp.ReadFrom(frame[5:]))
			pending[sequence] = slices.DeleteFunc(pending[sequence], func(p topic) bool {
				code, answered := codesOf(resp)[p.sentAs(version, 13)]
				require.True(t, answered)
				require.True(t, code == 0 || kerr.IsRetriable(kerr.ErrorForCode(code)), "sequence %d: %v", sequence, kerr.ErrorForCode(code))
				return code == 0
			})
		}
	}
}
