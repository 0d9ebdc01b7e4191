package history

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record/recordtest"
)

const (
	// window is the number of batches that an idempotent producer may have in flight.
	window = 5
	// produceVersion is the last one with the simple response header.
	produceVersion = 8
	produceTimeout = 500 * time.Millisecond
	// responseTimeout is when a connection counts as dead.
	responseTimeout = 4 * time.Second
)

// newcomer is a series of idempotent producers that each send one window of batches to a partition.
//
// They behave like librdkafka, and unlike franz-go, in two ways: they fill the window before the
// first response, and an acknowledgement counts for all earlier batches too. They also have the
// worst timing: if the first batch is refused, the others arrive just after the fault has ended.
type newcomer struct {
	*producer
	brokers   []string
	partition int32
	dial      dialFunc
	// starts carries the function that the next producer calls once it has tried its first batch.
	starts chan func()
}

type dialFunc = func(ctx context.Context, network, address string) (net.Conn, error)

// batch has one record.
type batch struct {
	value Value
	bytes []byte
}

func (n *newcomer) start() {
	tried := make(chan struct{})
	n.starts <- sync.OnceFunc(func() { close(tried) })
	<-tried
}

func (n *newcomer) run(ctx context.Context) {
	client := n.newClient()
	defer client.Close()
	n.dial = client.OptValue(kgo.Dialer).(dialFunc)
	for n.recorder.rest(ctx, longPause) {
		id, err := kmsg.NewPtrInitProducerIDRequest().RequestWith(ctx, client)
		if err != nil || id.ErrorCode != 0 {
			continue
		}
		if tried := n.awaitStart(ctx); tried != nil {
			n.deliver(ctx, id, tried)
		}
	}
}

// awaitStart returns nil if the workload stops first. Being ready counts as progress.
func (n *newcomer) awaitStart(ctx context.Context) (tried func()) {
	for ctx.Err() == nil {
		n.recorder.addProgress(n.name, n.recorder.now())
		select {
		case tried := <-n.starts:
			return tried
		case <-time.After(longPause):
		}
	}
	return nil
}

// deliver sends a new producer's batches until all are acknowledged.
func (n *newcomer) deliver(ctx context.Context, id *kmsg.InitProducerIDResponse, tried func()) {
	defer tried()
	var pending []batch
	for sequence := range int32(window) {
		value := Value{Producer: n.id, Sequence: n.sequence}
		n.sequence++
		r := recordtest.Record{Key: key(n.partition, value), Value: []byte(value.String()), Timestamp: time.Now().UnixMilli()}
		pending = append(pending, batch{value, recordtest.New(r).From(id.ProducerID, id.ProducerEpoch, sequence).Bytes()})
	}
	for attempt := 0; len(pending) > 0 && ctx.Err() == nil; attempt++ {
		acknowledged, err := n.sendWindow(ctx, n.brokers[attempt%len(n.brokers)], pending, tried)
		pending = pending[acknowledged:]
		if !n.recorder.attempt(ctx, n.name, 0).ok(Produce, err) {
			break
		}
		if attempt >= len(n.brokers)-1 {
			tried()
			time.Sleep(longPause)
		}
	}
	for _, b := range pending {
		n.recorder.addSend(Send{Record: Record{Value: b.value}})
	}
}

// sendWindow sends each batch once, over one connection, and returns how many count as
// acknowledged. An error is one that librdkafka cannot recover from.
func (n *newcomer) sendWindow(ctx context.Context, broker string, batches []batch, tried func()) (acknowledged int, fatal error) {
	dialCtx, cancel := context.WithTimeout(ctx, responseTimeout)
	defer cancel()
	conn, err := n.dial(dialCtx, "tcp", broker)
	if err != nil {
		return 0, nil
	}
	defer conn.Close()
	for i, b := range batches {
		result, err := n.produce(conn, b)
		tried()
		if err != nil {
			break
		}
		switch err := kerr.ErrorForCode(result.ErrorCode); {
		case err == nil:
			for ; acknowledged < i; acknowledged++ {
				n.recorder.addSend(Send{Record: Record{Value: batches[acknowledged].value, Position: Position{Partition: n.partition, Offset: unknownOffset}}, Acknowledged: true})
			}
			n.recorder.addSend(Send{Record: Record{Value: b.value, Position: Position{Partition: n.partition, Offset: result.BaseOffset}}, Acknowledged: true})
			acknowledged++
		case errors.Is(err, kerr.OutOfOrderSequenceNumber) && acknowledged < i: // an earlier batch explains it
		case !kerr.IsRetriable(err):
			return acknowledged, fmt.Errorf("%v: %w", b.value, err)
		case acknowledged == i:
			for since := n.recorder.now(); !n.recorder.storedSince(n.partition, since) && ctx.Err() == nil; {
				time.Sleep(pause)
			}
		}
	}
	return acknowledged, nil
}

// produce returns an error if the connection is no longer usable.
func (n *newcomer) produce(conn net.Conn, b batch) (result kmsg.ProduceResponseTopicPartition, err error) {
	request := &kmsg.ProduceRequest{
		Version: produceVersion, Acks: -1, TimeoutMillis: int32(produceTimeout.Milliseconds()),
		Topics: []kmsg.ProduceRequestTopic{{
			Topic: n.topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: n.partition, Records: b.bytes}},
		}},
	}
	if err := conn.SetDeadline(time.Now().Add(responseTimeout)); err != nil {
		return result, err
	}
	if _, err := conn.Write(kmsg.NewRequestFormatter().AppendRequest(nil, request, 0)); err != nil {
		return result, err
	}
	var header struct{ Size, CorrelationID uint32 }
	if err := binary.Read(conn, binary.BigEndian, &header); err != nil {
		return result, err
	}
	body, err := io.ReadAll(io.LimitReader(conn, int64(header.Size)-4))
	if err != nil {
		return result, err
	}
	response := kmsg.ProduceResponse{Version: produceVersion}
	if err := response.ReadFrom(body); err != nil {
		return result, err
	}
	return response.Topics[0].Partitions[0], nil
}
