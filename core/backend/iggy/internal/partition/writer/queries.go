package writer

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/producerstate"
)

// This file answers queries about a partition's producers. Only the writer's goroutine may read the
// producer state, so a caller queues its query, and that goroutine answers it between two sends.

// DescribeProducers implements backend.Logs. It waits for the send in flight, and
// reads the part of the log's tail that no batch has needed yet.
func (w *Writer) DescribeProducers(ctx context.Context) ([]backend.ProducerState, error) {
	return w.queueQuery(ctx, func(ctx context.Context) ([]backend.ProducerState, error) {
		if err := w.state.recoverProducers(ctx, func() bool { return true }); err != nil {
			return nil, err
		}
		return w.state.table.Describe(w.Now().UnixMilli(), w.ProducerExpiration.Milliseconds()), nil
	})
}

// AllProducers returns copies of the producers that DescribeProducers describes.
func (w *Writer) AllProducers(ctx context.Context) ([]*producerstate.Producer, error) {
	var all []*producerstate.Producer
	_, err := w.queueQuery(ctx, func(ctx context.Context) ([]backend.ProducerState, error) {
		err := w.state.recoverProducers(ctx, func() bool { return true })
		for _, described := range w.state.table.Describe(w.Now().UnixMilli(), w.ProducerExpiration.Milliseconds()) {
			copied := *w.state.table.Get(described.ID)
			all = append(all, &copied)
		}
		return nil, err
	})
	if err != nil {
		return nil, err
	}
	return all, nil
}

// queueQuery runs the function answer in the writer's goroutine, where it may use w.state, and returns its result. The
// function runs when the outcome of every earlier send is known.
func (w *Writer) queueQuery(ctx context.Context, answer func(context.Context) ([]backend.ProducerState, error)) ([]backend.ProducerState, error) {
	asked := &query{answer: answer, result: make(chan queryResult, 1)}
	if err := w.queue.pushQuery(asked); err != nil {
		return nil, err
	}
	select {
	case result := <-asked.result:
		return result.producers, result.err
	case <-ctx.Done():
		w.queue.withdrawQuery(asked)
		return nil, ctx.Err()
	}
}

// answerQueries brings the writer's state up to date, and then runs the queries that queueQuery has queued.
func (w *Writer) answerQueries(ctx context.Context, queries []*query) {
	if len(queries) == 0 {
		return
	}
	err := w.prepare(ctx, nil)
	for _, asked := range queries {
		result := queryResult{err: err}
		if err == nil {
			result.producers, result.err = asked.answer(ctx)
		}
		asked.result <- result
	}
}
