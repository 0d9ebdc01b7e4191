package watchdog

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/filerange/rangelog"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/storage/fastpath"
)

func (s *store) plain(ctx context.Context) error { return s.call(ctx, 0, false) }

func (s *store) Available(ctx context.Context, _ backend.Partition, offset, _ int64) (int64, backend.Bounds, error) {
	return 0, backend.Bounds{}, s.call(ctx, offset, false)
}

func (s *store) Bounds(ctx context.Context, _ backend.Partition) (backend.Bounds, error) {
	return backend.Bounds{}, s.plain(ctx)
}

func (s *store) Stable(ctx context.Context, _ backend.Partition) (backend.Stable, error) {
	return backend.Stable{}, s.plain(ctx)
}

func (s *store) GuardAppend(ctx context.Context, _ backend.TransactionalWrite) (backend.Guard, error) {
	return backend.Guard{}, s.plain(ctx)
}

func (s *store) WriteMarkers(ctx context.Context, _ []backend.Marker) []error {
	return []error{s.plain(ctx)}
}

func (s *store) Topic(ctx context.Context, _ string) (backend.Topic, error) {
	return orders, s.plain(ctx)
}

func (s *store) TopicByID(ctx context.Context, _ uuid.UUID) (backend.Topic, error) {
	return orders, s.plain(ctx)
}

func (s *store) AllTopics(ctx context.Context) ([]backend.Topic, error) {
	if err := s.plain(ctx); err != nil {
		return nil, err
	}
	return s.KnownTopics(), nil
}

func (s *store) ClusterID(context.Context) (string, error) { return "id", nil }

func (s *store) NewProducerID(ctx context.Context) (int64, error) { return 1, s.plain(ctx) }

func (s *store) CommitOffsets(ctx context.Context, _ string, _ []backend.Commit) error {
	return s.plain(ctx)
}

func (s *store) ChangeEntries(ctx context.Context, _ string, _ map[string][]byte) error {
	return s.plain(ctx)
}

func (s *store) Concurrency(backend.Logs) backend.Concurrency {
	return backend.Concurrency{Appends: true}
}

func (s *store) FastPaths(backend.Logs) fastpath.Paths {
	return fastpath.Paths{Ranges: func(ctx context.Context, req rangelog.Request) (rangelog.Batches, bool) {
		return rangelog.Batches{}, s.call(ctx, req.Offset, false) == nil
	}}
}

func errorOf[T any](_ T, err error) error { return err }

func (s scene) commit() error { return s.CommitOffsets(s.t.Context(), "g", nil) }

func (s scene) change() error {
	return s.ChangeEntries(s.t.Context(), "k", map[string][]byte{"a": nil})
}

func TestEveryCallIsWatchedAndProbed(t *testing.T) {
	ctx := context.Background()
	for _, c := range []struct {
		want string
		call func(scene) error
	}{
		{"orders/1: its transactional writes", func(s scene) error {
			return errorOf(s.GuardAppend(ctx, backend.TransactionalWrite{Partition: partition}))
		}},
		{"orders/1: its writes of transaction markers", func(s scene) error {
			return s.WriteMarkers(ctx, []backend.Marker{{Partition: partition}})[0]
		}},
		{"orders/1: its reads", func(s scene) error {
			_, _, err := s.Available(ctx, partition, 0, 1)
			return err
		}},
		{"orders/1: its lookups of offsets", func(s scene) error { return errorOf(s.Bounds(ctx, partition)) }},
		{"orders/1: its lookups of offsets", func(s scene) error { return errorOf(s.Stable(ctx, partition)) }},
		{"gateway 7: its lookups of topics", func(s scene) error { return errorOf(s.Topic(ctx, "orders")) }},
		{"gateway 7: its lookups of topics", func(s scene) error { return errorOf(s.TopicByID(ctx, orders.ID)) }},
		{"gateway 7: its requests for producer IDs", func(s scene) error { return errorOf(s.NewProducerID(ctx)) }},
		{"gateway 7: its offset commits", scene.commit},
		{"gateway 7: its writes of metadata", scene.change},
	} {
		run(t, c.want, func(s scene) {
			time.Sleep(time.Minute)
			require.NoError(s.t, c.call(s))
			s.inject(failing(backend.ErrStorage))
			require.ErrorIs(s.t, c.call(s), backend.ErrStorage)
			s.inject(failing(errStrange))
			time.Sleep(29 * time.Second)
			s.expect()
			time.Sleep(10 * time.Minute)
			s.expect(c.want + " keep failing: strange")
			require.Equal(s.t, seeLogs, s.Problems(ctx)[0].Remedy)
			s.heal()
			time.Sleep(sampleInterval)
			s.expect()
		})
	}
}

func TestCallsThatProveNothing(t *testing.T) {
	run(t, "an empty change", func(s scene) {
		s.inject(failing(errStrange))
		require.Error(s.t, s.ChangeEntries(s.t.Context(), "k", nil))
		time.Sleep(time.Minute)
		s.heal()
		require.NoError(s.t, s.ChangeEntries(s.t.Context(), "k", nil))
		s.expect("gateway 7: its writes of metadata keep failing: strange")
		require.NoError(s.t, s.change())
		s.expect()
	})
	for name, succeed := range map[string]func(scene){
		"a range": func(s scene) {
			fastpath.Of(s.watched).Ranges(s.t.Context(), rangelog.Request{Partition: partition, Offset: 5, MaxBytes: 1})
		},
		"records": func(s scene) {
			_, _, _ = s.Read(s.t.Context(), backend.Read{Partition: partition, Offset: 5, MaxBytes: 1})
		},
		"the log end": func(s scene) { s.inner.end.Store(5); s.read(5) },
	} {
		run(t, "a read without a result, unlike "+name, func(s scene) {
			s.inner.end.Store(9)
			s.inject(failing(errStrange))
			s.read(5)
			time.Sleep(time.Minute)
			_, ok := fastpath.Of(s.watched).Ranges(s.t.Context(), rangelog.Request{Partition: partition, Offset: 5, MaxBytes: 1})
			require.False(s.t, ok)
			s.heal()
			s.read(5)
			s.read(9)
			s.expect("orders/1: its reads keep failing: strange")
			succeed(s)
			s.expect()
		})
	}
}

func TestFastPathsAreNotInherited(t *testing.T) {
	run(t, "by a wrapper", func(s scene) {
		require.True(s.t, backend.ConcurrencyOf(s.watched).Appends)
		require.Zero(s.t, fastpath.Of(s))
	})
}

func TestBackendWithoutCapabilities(t *testing.T) {
	runAround(t, "has its problems named", false, func(s *store) backend.Backend { return backend.Complete(struct{ backend.Basic }{s}) }, func(s scene) {
		require.False(s.t, s.Transactional())
		require.Nil(s.t, fastpath.Of(s.watched).Ranges)
		s.serve(produced(kerr.KafkaStorageError))
		time.Sleep(sampleInterval)
		s.inject(func(_ context.Context, _ int64, dry bool) error { return map[bool]error{false: errStrange}[dry] })
		s.write(time.Second)
		time.Sleep(time.Minute)
		s.expect(writesFail + "strange")
	})
}

func TestWarnsOfATopicThatOnlyStableLacks(t *testing.T) {
	unknown := backend.ErrUnknownTopic
	for name, c := range map[string]struct {
		results  []error // of Stable, Bounds and Stable again
		warnings int
	}{
		"a wrapper's own topic": {[]error{unknown, nil, unknown}, 1},
		"a deleted topic":       {[]error{unknown, unknown, unknown}, 0},
		"a new topic":           {[]error{unknown, nil, nil}, 0},
	} {
		t.Run(name, func(t *testing.T) {
			inner := new(store)
			s := scene{newWatched(inner, newWatchdog(inner, false, 0, nil)), t, inner}
			core, logs := observer.New(zap.WarnLevel)
			s.calls.log = zap.New(core)
			for range 2 {
				next := 0
				s.inject(func(context.Context, int64, bool) error { next++; return c.results[next-1] })
				require.ErrorIs(t, errorOf(s.Stable(t.Context(), partition)), unknown)
			}
			require.Equal(t, c.warnings, logs.FilterMessageSnippet("backend.Transactions").Len())
		})
	}
}

// validator is a decorator that refuses every record, around a storage with a probe of its own.
type validator struct {
	*store
	probe error
}

func (v validator) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	if b := batches[0].Batch; b.Count > 0 || !b.Transactional() {
		return []backend.Appended{{Err: errStrange}}
	}
	return v.store.Append(ctx, batches)
}

func (v validator) ProbeWrite(context.Context, backend.Partition) error { return v.probe }

func TestErrorsOfDecorators(t *testing.T) {
	validating := func(probe error) func(*store) backend.Backend {
		return func(s *store) backend.Backend { return validator{s, probe} }
	}
	for name, onEmptyBatch := range map[string]fault{
		"passes":    failing(nil),
		"refuses":   failing(errors.New("no transactions")),
		"panics at": func(context.Context, int64, bool) error { panic("no first record") },
		"fails at":  failing(backend.ErrUnavailable),
		"hangs at":  taking(time.Hour),
	} {
		runAround(t, "one refuses bad records, and "+name+" the probe", true, validating(nil), func(s scene) {
			s.inject(onEmptyBatch)
			repeat(2*time.Minute, func() { s.write(time.Second); s.expect() })
			time.Sleep(gracePeriod + 2*probeTimeout)
			require.False(s.t, s.tracker.tracks(opAppend), "the probes have ended")
		})
	}
	runDecorated(t, "a short outage does not make its refusals count", func(s scene) {
		for _, err := range []error{backend.ErrUnavailable, errStrange} {
			s.inject(func(_ context.Context, _ int64, dry bool) error {
				return map[bool]error{false: err, true: errOther}[dry]
			})
			repeat(20*time.Second, func() { s.write(time.Second); s.expect() })
		}
		repeat(2*time.Minute, func() { s.write(time.Second); s.expect() })
	})
	runDecorated(t, "a probe that repeats the call counts with any error", func(s scene) {
		s.inject(failing(errStrange))
		s.read(0)
		s.inject(failing(backend.ErrStorage))
		time.Sleep(time.Minute)
		s.expect("orders/1: its reads keep failing: storage error")
	})
	runAround(t, "the storage admits the error", true, validating(problem.ErrUntested), func(s scene) {
		s.writeFor(time.Minute)
		time.Sleep(time.Hour)
		s.expect(writesFail + "strange")
	})
	runAround(t, "one fails whatever the records", true, validating(nil), func(s scene) {
		s.inject(failing(errStrange))
		s.writeFor(time.Minute)
		time.Sleep(4 * time.Minute)
		s.expect(writesFail + "strange")
		s.heal()
		time.Sleep(10 * time.Second)
		s.expect()
	})
	runDecorated(t, "a refusal does not replace the cause", func(s scene) {
		s.inject(taking(time.Hour))
		s.write(time.Minute)
		s.inject(failing(errStrange))
		s.write(time.Second)
		s.expect(writesFail + "the backend does not respond")
		s.inject(failing(backend.ErrStorage))
		s.write(time.Second)
		s.expect(writesFail + "storage error")
	})
}

func TestProbesAreBounded(t *testing.T) {
	for failures, want := range map[int32]int32{1: 1, 100: maxProbes} {
		run(t, fmt.Sprint(failures, " partitions"), func(s scene) {
			s.inject(failing(errStrange))
			for i := range failures {
				_, _ = s.Bounds(s.t.Context(), backend.Partition{Topic: orders.ID, Index: i})
			}
			var probes atomic.Int32
			s.inject(func(ctx context.Context, _ int64, _ bool) error {
				probes.Add(1)
				return taking(time.Hour)(ctx, 0, false)
			})
			time.Sleep(sampleInterval + probeTimeout - time.Second)
			require.Equal(s.t, want, probes.Load())
		})
	}
}

func TestOneCauseIsOneProblem(t *testing.T) {
	client := netip.MustParseAddr("192.0.2.1")
	symptoms := func(s scene) {
		repeat(time.Minute, func() {
			s.serve(produced(kerr.NotEnoughReplicas))
			s.serve(fetched(kerr.KafkaStorageError, 0))
			s.serve(told(new(kmsg.EndTxnRequest), kerr.ConcurrentTransactions))
			s.serve(told(new(kmsg.JoinGroupRequest), kerr.NotCoordinator))
			s.TurnedAway("a", client, errors.New("full"))
		})
	}
	const turnedAway = "gateway 7: its connections to listener a keep failing: full"
	run(t, "whatever the operation and the partition", func(s scene) {
		s.inject(func(_ context.Context, offset int64, _ bool) error {
			return fmt.Errorf("%s: user may not use offset %d", map[int64]string{0: "send", 5: "poll"}[offset], offset)
		})
		began := time.Now()
		s.read(5)
		time.Sleep(10 * time.Second)
		_, _, _ = s.Read(s.t.Context(), backend.Read{Partition: backend.Partition{Topic: orders.ID}, Offset: 5})
		s.writeFor(time.Minute)
		s.expect("orders/0, orders/1: its writes and reads keep failing: send: user may not use offset 0")
		require.WithinDuration(s.t, began, s.Problems(s.t.Context())[0].Since, time.Second)
	})
	run(t, "a partition explains what may wait for it", func(s scene) {
		s.inject(failing(errStrange))
		s.writeFor(10 * time.Second)
		symptoms(s)
		s.expect(writesFail+"strange", turnedAway, groupsFail+"NOT_COORDINATOR", readsFail+"KAFKA_STORAGE_ERROR")
	})
	run(t, "the metadata explains the coordinators", func(s scene) {
		s.inject(failing(errStrange))
		repeat(10*time.Second, func() { _ = s.commit() })
		symptoms(s)
		s.expect("gateway 7: its offset commits keep failing: strange", turnedAway, readsFail+"KAFKA_STORAGE_ERROR", writesFail+"NOT_ENOUGH_REPLICAS")
	})
	run(t, "a response has the error of its call", func(s scene) {
		s.serveFor(time.Minute, told(new(kmsg.JoinGroupRequest), kerr.NotCoordinator).appending(errStrange))
		s.expect("orders/1: its writes and group requests keep failing: strange")
	})
	for _, kind := range []problem.Kind{problem.DiskFull, problem.StorageFailed} {
		run(t, string(kind)+" explains everything", func(s scene) {
			s.inner.outages.Store(&[]problem.Outage{{Cause: problem.Cause{Kind: kind, Message: "is broken"}}})
			s.inner.unhealthy.Store(true)
			symptoms(s)
			s.expect("orders/0, orders/1: is broken")
			s.inner.outages.Store(nil)
			s.inner.unhealthy.Store(false)
			time.Sleep(sampleInterval)
			repeat(time.Minute, func() { s.expect() })
		})
	}
	run(t, "lost records explain neither the metadata nor the health check", func(s scene) {
		s.inner.outages.Store(&[]problem.Outage{{Partition: partition, Cause: problem.Cause{Kind: problem.LostRecords, Message: "is lost"}}})
		time.Sleep(10 * time.Second)
		s.inject(failing(errStrange))
		repeat(time.Minute, func() { _ = s.commit(); s.read(0) })
		s.expect("orders/1: is lost", "gateway 7: its offset commits keep failing: strange")
		s.inner.unhealthy.Store(true)
		time.Sleep(time.Minute)
		s.expect("orders/1: is lost", "orders/0, orders/1: is not served: backend unavailable")
	})
}
