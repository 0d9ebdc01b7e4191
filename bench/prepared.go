package main

import (
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// The defaults of Kafka's Java clients.
const (
	maxRequestBytes   = 1 << 20
	maxFetchBytes     = 50 << 20
	maxPartitionBytes = 1 << 20
)

// These versions are flexible and name topics by name.
const produceVersion, fetchVersion = 9, 12

// preparedClient fills a gateway's cache for evictCache, with no work per record. It sends batches
// that were encoded beforehand, and reads only the headers of the batches that it fetches.
// The target must lead all partitions.
type preparedClient struct{}

// preparedConn leaves the framing to its user, so that record data is never copied.
type preparedConn struct {
	net.Conn
	buffer receiveBuffer
}

func dialPrepared(ctx context.Context, t *target, bufferSize int) (*preparedConn, error) {
	c, err := t.dial(ctx)
	if err != nil {
		return nil, err
	}
	return &preparedConn{Conn: c.Conn.Conn, buffer: newReceiveBuffer(bufferSize)}, nil
}

// receive reads a flexible response. Its byte slices are valid until the next call.
func (c *preparedConn) receive(correlationID int, resp kmsg.Response) error {
	size, err := c.buffer.read(c, 4)
	if err != nil {
		return err
	}
	frame, err := c.buffer.read(c, binary.BigEndian.Uint32(size))
	if err != nil {
		return err
	}
	const header = 5 // the correlation ID and an empty tag section
	if len(frame) < header || int(binary.BigEndian.Uint32(frame)) != correlationID {
		return fmt.Errorf("received a response of %d bytes that does not belong to request %d", len(frame), correlationID)
	}
	return resp.ReadFrom(frame[header:])
}

// partitionBatch is an encoded record batch and its destination.
type partitionBatch struct {
	partition int32
	bytes     []byte
}

func (preparedClient) producer(ctx context.Context, t *target, w workload, shares []share) (worker, error) {
	c, err := dialPrepared(ctx, t, 64<<10)
	if err != nil {
		return worker{}, err
	}
	one := recordtest.Record{Value: randomBytes(w.size), Timestamp: time.Now().UnixMilli()}
	encoded := map[int][]byte{} // by the number of records
	var pending []partitionBatch
	for _, s := range w.spans(shares) {
		if encoded[s.records] == nil {
			encoded[s.records] = recordtest.New(slices.Repeat([]recordtest.Record{one}, s.records)...).Bytes()
		}
		pending = append(pending, partitionBatch{s.partition, encoded[s.records]})
	}
	return worker{close: func() { c.Close() }, run: func(ctx context.Context) error {
		return retry(ctx, func() (err error) {
			pending, err = c.produce(ctx, w, pending)
			return err
		})
	}}, nil
}

// produce sends batches. If some fail with a retriable error, it returns them with that error.
func (c *preparedConn) produce(ctx context.Context, w workload, batches []partitionBatch) (failed []partitionBatch, failure error) {
	requests := packRequests(batches)
	send := func(i int) error {
		frame := produceFrame(i, w, requests[i])
		_, err := frame.WriteTo(c.Conn)
		return err
	}
	receive := func(i int) error {
		if w.acks == 0 {
			return nil
		}
		resp := kmsg.ProduceResponse{Version: produceVersion}
		if err := c.receive(i, &resp); err != nil {
			return err
		}
		if len(resp.Topics) != 1 || len(resp.Topics[0].Partitions) != len(requests[i]) {
			return fmt.Errorf("a Produce response does not cover the %d partitions of its request", len(requests[i]))
		}
		for _, p := range resp.Topics[0].Partitions {
			if p.ErrorCode == 0 {
				continue
			}
			err := fmt.Errorf("produce to partition %d: %w", p.Partition, kerr.ErrorForCode(p.ErrorCode))
			at := slices.IndexFunc(requests[i], func(b partitionBatch) bool { return b.partition == p.Partition })
			if at < 0 || !kerr.IsRetriable(err) {
				return err
			}
			failed, failure = append(failed, requests[i][at]), err
		}
		return nil
	}
	if err := pipeline(ctx, c, len(requests), send, receive); err != nil {
		return nil, err
	}
	return failed, failure
}

// packRequests groups consecutive batches into requests. A request has at most one batch for a partition.
func packRequests(batches []partitionBatch) (requests [][]partitionBatch) {
	for len(batches) > 0 {
		n, size := 1, len(batches[0].bytes)
		for n < len(batches) && batches[n].partition > batches[n-1].partition && size+len(batches[n].bytes) <= maxRequestBytes {
			n, size = n+1, size+len(batches[n].bytes)
		}
		requests, batches = append(requests, batches[:n]), batches[n:]
	}
	return requests
}

// produceFrame encodes a Produce request around its batches, for one vectored write.
func produceFrame(correlationID int, w workload, batches []partitionBatch) net.Buffers {
	const clientID, timeoutMillis = "bench", 30_000
	be := binary.BigEndian
	b := make([]byte, 4, 64+len(w.topic)) // the size is set last
	b = be.AppendUint16(b, uint16(kmsg.Produce))
	b = be.AppendUint16(b, produceVersion)
	b = be.AppendUint32(b, uint32(correlationID))
	b = append(be.AppendUint16(b, uint16(len(clientID))), clientID...)
	b = append(b, 0, 0) // no tags, no transactional ID
	b = be.AppendUint16(b, uint16(w.acks))
	b = be.AppendUint32(b, timeoutMillis)
	b = binary.AppendUvarint(b, 1+1) // one topic; a compact length is one more than the length
	b = append(binary.AppendUvarint(b, uint64(len(w.topic)+1)), w.topic...)
	b = binary.AppendUvarint(b, uint64(len(batches)+1))
	var frame net.Buffers
	size := 0
	for _, batch := range batches {
		b = be.AppendUint32(b, uint32(batch.partition))
		b = binary.AppendUvarint(b, uint64(len(batch.bytes)+1))
		frame, size = append(frame, b, batch.bytes), size+len(b)+len(batch.bytes)
		b = make([]byte, 1, 16) // the partition has no tags
	}
	b = append(b, 0, 0) // nor have the topic and the request
	be.PutUint32(frame[0], uint32(size+len(b)-4))
	return append(frame, b)
}

// position is a consumer's progress in a partition.
type position struct{ next, end int64 }

// consumer keeps one Fetch in flight, as Kafka's clients do: each request needs the offsets from the previous response.
func (preparedClient) consumer(ctx context.Context, t *target, w workload, shares []share) (worker, error) {
	expected := min(maxFetchBytes, len(shares)*maxPartitionBytes, 2*int(totalRecords(shares))*w.size)
	c, err := dialPrepared(ctx, t, expected+maxPartitionBytes)
	if err != nil {
		return worker{}, err
	}
	positions := map[int32]*position{}
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionEpoch = fetchVersion, -1
	req.MaxWaitMillis, req.MinBytes, req.MaxBytes = int32(fetchMaxWait.Milliseconds()), 1, maxFetchBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: w.topic}}
	unread := &req.Topics[0].Partitions
	for _, s := range shares {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.PartitionMaxBytes = s.partition, maxPartitionBytes
		*unread, positions[s.partition] = append(*unread, p), &position{end: s.records}
	}
	return worker{close: func() { c.Close() }, run: func(ctx context.Context) error {
		defer context.AfterFunc(ctx, func() { c.Close() })()
		for len(*unread) > 0 {
			if err := retry(ctx, func() error { return c.fetch(req, positions) }); err != nil {
				return fmt.Errorf("%d partitions were not read to their end: %w", len(*unread), cmp.Or(ctx.Err(), err))
			}
			*unread = slices.DeleteFunc(*unread, func(p kmsg.FetchRequestTopicPartition) bool {
				return positions[p.Partition].next >= positions[p.Partition].end
			})
		}
		return nil
	}}, nil
}

// fetch sends one request from the current positions, and advances them.
func (c *preparedConn) fetch(req *kmsg.FetchRequest, positions map[int32]*position) error {
	for i := range req.Topics[0].Partitions {
		p := &req.Topics[0].Partitions[i]
		p.FetchOffset = positions[p.Partition].next
	}
	if _, err := c.Write(kmsg.NewRequestFormatter(kmsg.FormatterClientID("bench")).AppendRequest(nil, req, 0)); err != nil {
		return err
	}
	resp := kmsg.FetchResponse{Version: fetchVersion}
	if err := c.receive(0, &resp); err != nil {
		return err
	}
	failure := kerr.ErrorForCode(resp.ErrorCode)
	for _, topic := range resp.Topics {
		for _, p := range topic.Partitions {
			at := positions[p.Partition]
			if at == nil {
				return fmt.Errorf("a Fetch response has partition %d, which was not requested", p.Partition)
			}
			if err := cmp.Or(kerr.ErrorForCode(p.ErrorCode), at.advance(p.RecordBatches)); err != nil {
				failure = fmt.Errorf("fetch from partition %d: %w", p.Partition, err)
				if !kerr.IsRetriable(err) {
					return failure
				}
			}
		}
	}
	return failure
}

// advance moves past the whole batches in data. It fails if they skip an offset.
func (p *position) advance(data []byte) error {
	for len(data) > 0 {
		batch, rest, err := record.Parse(data)
		switch {
		case errors.Is(err, record.ErrShort):
			return nil // a server may cut the last batch off at the size limit
		case err != nil:
			return err
		case batch.BaseOffset > p.next || batch.Count != batch.LastOffsetDelta+1:
			return fmt.Errorf("records are missing: expected offset %d, got %d records at offsets %d to %d",
				p.next, batch.Count, batch.BaseOffset, batch.LastOffset())
		}
		p.next, data = max(p.next, batch.LastOffset()+1), rest
	}
	return nil
}
