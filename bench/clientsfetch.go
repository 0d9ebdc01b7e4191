package main

import (
	"fmt"
	"math/rand/v2"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file has the loads of the command clients that use Fetch.

// The session epochs of a full fetch.
const noSession, newSession = -1, 0

// fetchRequest asks for the first 64 KiB of count partitions from first on, and does not wait.
func fetchRequest(topic string, first, count int, epoch int32) *kmsg.FetchRequest {
	partitions := make([]kmsg.FetchRequestTopicPartition, count)
	for i := range partitions {
		partitions[i].Default()
		partitions[i].Partition, partitions[i].PartitionMaxBytes = int32(first+i), 64<<10
	}
	req := kmsg.NewPtrFetchRequest()
	req.Version, req.SessionEpoch, req.MinBytes, req.MaxBytes = fetchVersion, epoch, 1, maxFetchBytes
	req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: partitions}}
	return req
}

// openSession sends a full fetch, and returns the ID of its session or 0.
func (s *site) openSession(c *conn, req *kmsg.FetchRequest) (int32, error) {
	resp, err := ask[*kmsg.FetchResponse](c, req)
	if err != nil || resp.SessionID == 0 {
		return 0, err
	}
	s.onClose(&kmsg.FetchRequest{Version: fetchVersion, ReplicaID: -1, SessionID: resp.SessionID, SessionEpoch: noSession})
	return resp.SessionID, nil
}

// tailer is a consumer that waits at the end of its partitions. Only the first of them gets records.
type tailer struct {
	conn *conn
	req  *kmsg.FetchRequest
}

func (s *site) newTailer(req *kmsg.FetchRequest) (tailer, error) {
	c, err := s.dial()
	if err != nil {
		return tailer{}, err
	}
	req.SessionID, err = s.openSession(c, req)
	if req.SessionID != 0 { // the session remembers the other partitions
		req.Topics[0].Partitions = req.Topics[0].Partitions[:1]
	}
	req.MaxWaitMillis = 60_000
	return tailer{c, req}, err
}

func (t tailer) poll() error {
	if t.req.SessionID != 0 {
		t.req.SessionEpoch++
	}
	return t.conn.Send(t.req)
}

// receive reads the response to poll, which must have the next record.
func (t tailer) receive() error {
	resp, err := t.conn.Receive(t.req)
	if err != nil {
		return err
	}
	if err := responseError(resp); err != nil {
		return err
	}
	offset := &t.req.Topics[0].Partitions[0].FetchOffset
	at := position{next: *offset}
	for _, topic := range resp.(*kmsg.FetchResponse).Topics {
		for _, p := range topic.Partitions {
			if err := at.advance(p.RecordBatches); err != nil {
				return err
			}
		}
	}
	if at.next != *offset+1 {
		return fmt.Errorf("a waiting consumer received %d records instead of one", at.next-*offset)
	}
	*offset = at.next
	return nil
}

// delivering returns a step in which consumers wait for one to two pauses, and then all receive a new record.
// A slow server therefore saves no fetches.
func delivering(produce step, pause time.Duration, consumers ...tailer) step {
	return func() error {
		for _, c := range consumers {
			if err := c.poll(); err != nil {
				return err
			}
		}
		time.Sleep(pause + rand.N(pause))
		if err := produce(); err != nil {
			return err
		}
		for _, c := range consumers {
			if err := c.receive(); err != nil {
				return err
			}
		}
		return nil
	}
}

// longPoll is a wait after which the gateway treats a request as slow, as it does most of a quiet consumer's.
const longPoll = 25 * time.Millisecond

// servicePairs has a producer and a consumer for each partition.
func servicePairs(s *site, pairs int) ([]operation, error) {
	topic, err := s.topic(pairs)
	if err != nil {
		return nil, err
	}
	steps, err := s.clients(pairs, func(i int, c *conn) (step, error) {
		consumer, err := s.newTailer(fetchRequest(topic, i, 1, newSession))
		return delivering(sending(c, produceRequest(topic, i, jsonBatch(1))), 2*longPoll, consumer), err
	})
	return single(fmt.Sprintf("Produce and delivery, %d pairs of clients", pairs), steps...), err
}

func fanOut(s *site, clients int) ([]operation, error) {
	producers, topic, err := s.producers(1, jsonBatch(1))
	if err != nil {
		return nil, err
	}
	consumers := make([]tailer, clients)
	for i := range consumers {
		if consumers[i], err = s.newTailer(fetchRequest(topic, 0, 1, newSession)); err != nil {
			return nil, err
		}
	}
	steps := []step{delivering(producers[0], longPoll, consumers...)}
	return []operation{{name: fmt.Sprintf("delivery to each of %d consumers", clients), steps: steps, perStep: clients}}, nil
}

func wideConsumer(s *site, partitions int) (operations []operation, _ error) {
	topic, err := s.topic(partitions + 1)
	if err != nil {
		return nil, err
	}
	// The second consumer leaves out the partition that gets the records of the first.
	for first, kind := range []struct {
		name  string
		epoch int32
	}{{"session", newSession}, {"no session", noSession}} {
		consumer, err := s.newTailer(fetchRequest(topic, first, partitions, kind.epoch))
		if err != nil {
			return nil, err
		}
		deliver := delivering(sending(s.admin, produceRequest(topic, first, jsonBatch(1))), 2*time.Millisecond, consumer)
		name := fmt.Sprintf("Produce and delivery, %d partitions, %s", partitions, kind.name)
		operations = append(operations, single(name, deliver)...)
	}
	return operations, nil
}

// refusedSessions takes all fetch sessions. Java's consumer then asks for one with every fetch.
func refusedSessions(s *site, sessions int) ([]operation, error) {
	topic, err := s.topic(1)
	if err != nil {
		return nil, err
	}
	req := fetchRequest(topic, 0, 1, newSession)
	for range sessions {
		if _, err := s.openSession(s.admin, req); err != nil {
			return nil, err
		}
	}
	steps, err := s.clients(50, func(_ int, c *conn) (step, error) {
		return func() error {
			_, err := s.openSession(c, req)
			return err
		}, nil
	})
	return single("empty Fetch that gets no session", steps...), err
}
