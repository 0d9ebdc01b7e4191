package store_test

import (
	"context"
	"errors"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

var errBroken = errors.New("broken")

// watchedLog lets a test see and change what a gateway reads. Its functions may be nil.
type watchedLog struct {
	*fakeTopic
	extent func(*store.Extent) error
	read   func([]byte) ([]byte, error)
	reads  []int64
}

func (w *watchedLog) Extent(ctx context.Context) (store.Extent, error) {
	at, err := w.fakeTopic.Extent(ctx)
	if w.extent != nil {
		err = w.extent(&at)
	}
	return at, err
}

func (w *watchedLog) Read(ctx context.Context, id uuid.UUID, offset int64) ([]byte, error) {
	w.reads = append(w.reads, offset)
	batches, err := w.fakeTopic.Read(ctx, id, offset)
	if w.read != nil {
		return w.read(batches)
	}
	return batches, err
}

func (w *watchedLog) gateway() *store.Store { return store.New(w, w, zap.NewNop()) }

// withOneSchema returns a log of two records: the schema and its mark.
func withOneSchema(t *testing.T) *watchedLog {
	topic := new(fakeTopic)
	register(t, topic.gateway(), 1)
	return &watchedLog{fakeTopic: topic}
}

func TestOnlyNewRecordsAreRead(t *testing.T) {
	log := withOneSchema(t)
	s := log.gateway()
	current(t, s)
	current(t, s)
	register(t, log.fakeTopic.gateway(), 2)
	require.Equal(t, 2, current(t, s).Len())
	require.Equal(t, []int64{0, 1}, log.reads)
	register(t, s, 3)
	require.Equal(t, 3, s.Cached().Len(), "a gateway knows its own write")
	require.NotContains(t, log.reads[1:], int64(0))
}

func TestReplacedRecordsAreReadAgain(t *testing.T) {
	log := withOneSchema(t)
	s := log.gateway()
	current(t, s)
	log.records = nil
	register(t, log.gateway(), 2)
	register(t, log.gateway(), 3)
	require.Equal(t, "s2", catalog.First(current(t, s).All("")).Subject)
}

func TestUnreadableLogFailsEveryCall(t *testing.T) {
	for name, c := range map[string]struct {
		extent func(*store.Extent) error
		read   func([]byte) ([]byte, error)
		want   error
	}{
		"no extent": {extent: func(*store.Extent) error { return errBroken }, want: errBroken},
		"no read":   {read: func([]byte) ([]byte, error) { return nil, errBroken }, want: errBroken},
		"partial":   {read: func(b []byte) ([]byte, error) { return b, errBroken }, want: errBroken},
		"short":     {read: func(b []byte) ([]byte, error) { return b[:len(b)-1], nil }, want: backend.ErrUnavailable},
		"corrupt":   {read: func(b []byte) ([]byte, error) { b[len(b)-3]++; return b, nil }, want: record.ErrCorrupt},
	} {
		synctest.Test(t, func(t *testing.T) {
			log := withOneSchema(t)
			log.extent, log.read = c.extent, c.read
			require.ErrorIs(t, log.gateway().Claim(t.Context()), c.want, name)
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.Error(t, deleteSubject(ctx, log.gateway(), "s1", false), name)
			_, err := log.gateway().Current(ctx)
			require.Error(t, err, name)
			require.Equal(t, c.want == backend.ErrUnavailable, ctx.Err() != nil, "%s: only a transient error is retried", name)
			require.Len(t, log.records, 2)
		})
	}
}

func TestRecordsBeyondTheExtentWait(t *testing.T) {
	log := withOneSchema(t)
	register(t, log.gateway(), 2)
	log.extent = func(at *store.Extent) error { at.End = 2; return nil }
	require.Equal(t, 1, current(t, log.gateway()).Len())
}

func TestNoIDIsShownBeforeItIsDurable(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := withOneSchema(t)
		s := log.gateway()
		log.intercept = func(store func() error) error {
			stored := store()
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			_, err := s.Current(ctx)
			require.ErrorIs(t, err, context.DeadlineExceeded)
			require.ErrorIs(t, deleteSubject(ctx, s, "s2", false), context.DeadlineExceeded)
			return stored
		}
		register(t, s, 2)
	})
}

func TestSlowReaderDoesNotTurnTheStateBack(t *testing.T) {
	for _, recreated := range []bool{false, true} {
		log := withOneSchema(t)
		s := log.gateway()
		log.extent = func(*store.Extent) error { // its result is outdated when it returns
			log.extent = nil
			if recreated {
				log.id = uuid.New()
			}
			register(t, s, 2)
			return nil
		}
		require.Equal(t, 2, current(t, s).Len())
	}
}

func TestCloseEndsCalls(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log := withOneSchema(t)
		s := log.gateway()
		register(t, s, 2)
		log.extent = func(*store.Extent) error { return backend.ErrUnavailable }
		go func() {
			_, err := s.Current(t.Context())
			assert.Error(t, err)
		}()
		synctest.Wait()
		require.False(t, s.Closed())
		require.NoError(t, s.Close(t.Context()))
		require.True(t, s.Closed())
		_, err := s.Current(t.Context())
		require.ErrorIs(t, err, store.ErrClosed)
		require.ErrorIs(t, deleteSubject(t.Context(), s, "s1", false), store.ErrClosed)
	})
}

func TestReaderWritesNothing(t *testing.T) {
	log := withOneSchema(t)
	require.NoError(t, log.gateway().Claim(t.Context()))
	log.records = append(log.records, catalog.Record{Key: []byte("junk")})
	log.id = uuid.New()
	core, logs := observer.New(zap.WarnLevel)
	reader := store.New(log, nil, zap.New(core))
	require.NoError(t, reader.Claim(t.Context()))
	requireReadOnly(t, deleteSubject(t.Context(), reader, "s1", false), "read-only")
	require.Len(t, log.records, 3)
	require.Equal(t, 1, logs.FilterField(zap.Int("unreadable", 1)).Len())
}

func TestReplicaOfAMigratedRegistry(t *testing.T) {
	unmarked := withOneSchema(t).records[:1]
	primary := &fakeTopic{id: uuid.New(), records: slices.Clone(unmarked)}
	require.Equal(t, 2+catalog.CopyMargin, register(t, primary.gateway(), 2))
	replica := &watchedLog{fakeTopic: &fakeTopic{id: uuid.New(), records: unmarked}}
	replica.extent = func(at *store.Extent) error { at.OnReplica = true; return nil }
	require.Greater(t, register(t, replica.gateway(), 3), catalog.MinReplicaMargin)
}

func TestCompactedTombstoneIsNotMissed(t *testing.T) {
	log := withOneSchema(t)
	log.records = append(log.records, catalog.Record{Key: []byte(`{"keytype":"NOOP"}`), Value: []byte("{}")})
	s := log.gateway()
	current(t, s)
	log.records = append(log.records, catalog.Record{Key: log.records[0].Key}, log.records[1])
	log.compact() // the last record that was read remains
	require.Zero(t, current(t, s).Len())
}

func TestRecreatedTopicOfTheSameLength(t *testing.T) {
	log := withOneSchema(t)
	s := log.gateway()
	current(t, s)
	log.id = uuid.New()
	log.records[0] = catalog.Record{}
	require.Zero(t, current(t, s).Len())
}

func TestReaderIsNotServedTheStateOfAnEarlierOne(t *testing.T) {
	log := withOneSchema(t)
	s := log.gateway()
	log.extent = func(at *store.Extent) error {
		log.extent = nil
		current(t, s)
		register(t, log.gateway(), 2)
		at.End = int64(len(log.records))
		return nil
	}
	require.Equal(t, 2, current(t, s).Len())
}

func TestTransactionMarkersAreNoRecords(t *testing.T) {
	log := withOneSchema(t)
	log.extent = func(at *store.Extent) error { at.End++; return nil }
	log.read = func(batches []byte) ([]byte, error) { return record.Marker{}.AppendBatch(batches, 2, 0), nil }
	require.Zero(t, current(t, log.gateway()).Ignored)
}

func TestTopicIsNotCreatedWithoutNeed(t *testing.T) {
	topic := new(fakeTopic)
	require.NoError(t, topic.gateway().Claim(t.Context()))
	require.NoError(t, topic.gateway().Update(t.Context(), func(*catalog.Catalog) ([]catalog.Record, error) { return nil, nil }))
	require.Zero(t, topic.id)
}

func TestCreatorSkipsAfterAnotherRegistrysRecord(t *testing.T) {
	topic := new(fakeTopic)
	s := topic.gateway()
	register(t, s, 1)
	topic.records = append(topic.records, topic.records[0])
	require.Greater(t, register(t, s, 2), catalog.CopyMargin)
}

func TestDeletedRecordsAreNotRequested(t *testing.T) {
	log := withOneSchema(t)
	s := log.gateway()
	current(t, s)
	register(t, log.fakeTopic.gateway(), 2)
	log.extent = func(at *store.Extent) error { at.Start = 2; return nil }
	log.read = func([]byte) ([]byte, error) { return log.fakeTopic.Read(t.Context(), log.id, 0) } // the start is within the batch
	require.Equal(t, "s2", catalog.First(current(t, s).All("")).Subject)
	require.Equal(t, []int64{0, 2}, log.reads)
}

func TestReaderIsNotServedTheStateOfAnEarlierTopic(t *testing.T) {
	log := withOneSchema(t)
	s := log.gateway()
	log.extent = func(at *store.Extent) error {
		log.extent = nil
		current(t, s)
		log.extent = func(*store.Extent) error { return errBroken }
		at.ID = uuid.New()
		return nil
	}
	_, err := s.Current(t.Context())
	require.ErrorIs(t, err, errBroken)
}

func TestWriteGivesUpBehindASlowReader(t *testing.T) {
	for _, whileDeciding := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			log := withOneSchema(t)
			s := log.gateway()
			stallReader := func() {
				register(t, log.fakeTopic.gateway(), 2)
				log.read = func([]byte) ([]byte, error) {
					<-t.Context().Done()
					return nil, errBroken
				}
				go func() { _, _ = s.Current(t.Context()) }()
				synctest.Wait()
			}
			if !whileDeciding {
				stallReader()
			}
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			require.ErrorIs(t, s.Update(ctx, func(*catalog.Catalog) ([]catalog.Record, error) {
				stallReader()
				return []catalog.Record{catalog.SkipTo(9)}, nil
			}), context.DeadlineExceeded)
			require.Len(t, log.records, 4)
		})
	}
}

func TestEarlierBatchDoesNotTurnTheScanBack(t *testing.T) {
	log := withOneSchema(t)
	log.extent = func(at *store.Extent) error { at.Start, at.End = 2, 3; return nil }
	log.read = func([]byte) ([]byte, error) { return record.Marker{}.AppendBatch(nil, 0, 0), nil }
	require.ErrorContains(t, log.gateway().Claim(t.Context()), "no records at offset 2")
}
