package main

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// site owns what a load of the command clients has set up on one server: connections, goroutines, topics
// and groups. Its clients are raw connections, so every server gets the same requests.
type site struct {
	ctx        context.Context // its end closes the connections
	stop       context.CancelCauseFunc
	target     *target
	admin      *conn // for the goroutine that prepares the load
	background sync.WaitGroup

	mu   sync.Mutex
	undo []kmsg.Request
}

func newSite(ctx context.Context, t *target) (_ *site, err error) {
	s := &site{target: t}
	s.ctx, s.stop = context.WithCancelCause(ctx)
	if s.admin, err = s.dial(); err != nil {
		s.stop(err)
		return nil, err
	}
	return s, nil
}

func (s *site) dial() (*conn, error) {
	c, err := s.target.dial(s.ctx)
	if err != nil {
		return nil, err
	}
	context.AfterFunc(s.ctx, func() { c.Close() })
	return c, c.do(kmsg.NewPtrApiVersionsRequest()) // a gateway closes a connection whose first request is late
}

// onClose has close send a request. The latest is sent first.
func (s *site) onClose(req kmsg.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.undo = append(s.undo, req)
}

// close removes what the load has created, also after an interrupt. A server that is gone keeps it.
func (s *site) close() {
	s.stop(nil)
	s.background.Wait()
	ctx := context.WithoutCancel(s.ctx)
	c, err := s.target.dial(ctx)
	if err != nil {
		return
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(retryTimeout))
	for _, req := range slices.Backward(s.undo) {
		_, _ = c.Conn.Call(req)
	}
	s.target.awaitIdle(ctx)
}

// clients opens n connections, and returns the step that prepare builds for each.
func (s *site) clients(n int, prepare func(i int, c *conn) (step, error)) ([]step, error) {
	steps := make([]step, n)
	var workers errgroup.Group
	workers.SetLimit(40) // below the backlog of Kafka's listener
	for i := range steps {
		workers.Go(func() error {
			c, err := s.dial()
			if err == nil {
				steps[i], err = prepare(i, c)
			}
			return err
		})
	}
	return steps, workers.Wait()
}

// sending returns a step that always sends the same request.
func sending(c *conn, req kmsg.Request) step { return func() error { return c.do(req) } }

// single returns the only operation of a load, which each step performs once.
func single(name string, steps ...step) []operation {
	return []operation{{name: name, steps: steps, perStep: 1}}
}

// topic creates a topic, and waits until its partitions respond.
func (s *site) topic(partitions int) (string, error) {
	name := newTopicName()
	return name, s.createTopics(partitions, name)
}

func (s *site) createTopics(partitions int, names ...string) error {
	s.onClose(deleteTopicsRequest(names...))
	if err := s.admin.do(createTopicsRequest(partitions, names...), endOffsetsRequest(partitions, names...)); err != nil {
		return fmt.Errorf("create topics: %w", err)
	}
	return nil
}

func createTopicsRequest(partitions int, names ...string) kmsg.Request {
	req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: int32(retryTimeout.Milliseconds())}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: int32(partitions), ReplicationFactor: 1})
	}
	return req
}

func deleteTopicsRequest(names ...string) kmsg.Request {
	return &kmsg.DeleteTopicsRequest{Version: 5, TopicNames: names, TimeoutMillis: int32(retryTimeout.Milliseconds())}
}

func endOffsetsRequest(partitions int, names ...string) kmsg.Request {
	ends := make([]kmsg.ListOffsetsRequestTopicPartition, partitions)
	for p := range ends {
		ends[p] = kmsg.ListOffsetsRequestTopicPartition{Partition: int32(p), CurrentLeaderEpoch: -1, Timestamp: -1}
	}
	req := &kmsg.ListOffsetsRequest{Version: 7, ReplicaID: -1}
	for _, name := range names {
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{Topic: name, Partitions: ends})
	}
	return req
}
