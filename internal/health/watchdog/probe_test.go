package watchdog

import (
	"cmp"
	"context"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/health/watchdog/alarm"
)

// recorder notes the sizes of reads in bytes, and of batches in records.
type recorder struct {
	*store
	sizes []int
}

func (r *recorder) Read(ctx context.Context, read backend.Read) ([]byte, backend.Bounds, error) {
	r.sizes = append(r.sizes, read.MaxBytes)
	return r.store.Read(ctx, read)
}

func (r *recorder) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	r.sizes = append(r.sizes, int(batches[0].Batch.Count))
	return r.store.Append(ctx, batches)
}

func TestWhatProbesDo(t *testing.T) {
	r := &recorder{store: new(store)}
	probe := func(ctx context.Context, op operation, maxBytes int) error {
		return newProber(r, true, nil).probe(ctx, call{subject: subject{op: op}, maxBytes: maxBytes})
	}
	ended, end := context.WithCancel(t.Context())
	end()
	require.NoError(t, probe(ended, opRead, 100), "a late success counts")
	require.NoError(t, probe(t.Context(), opRead, 1<<30))
	require.ErrorIs(t, probe(t.Context(), opAppend, 0), backend.ErrInvalidTxnState)
	require.Equal(t, []int{100, maxProbeBytes, 1}, r.sizes)

	r.unhealthy.Store(true)
	require.ErrorIs(t, probe(t.Context(), opCommitOffsets, 0), backend.ErrUnavailable)
	require.ErrorIs(t, probe(t.Context(), opChangeEntries, 0), backend.ErrUnavailable)
	r.fault.Store(new(fault(func(context.Context, int64, bool) error { panic("bug") })))
	require.ErrorIs(t, probe(t.Context(), opRead, 0), errPanicked)
}

// untestable fails every real write, for a cause that its probe cannot see.
type untestable struct{ *store }

func (u untestable) Append(ctx context.Context, batches []backend.Append) []backend.Appended {
	if !batches[0].Batch.Transactional() {
		return []backend.Appended{{Err: backend.ErrStorage}}
	}
	return u.store.Append(ctx, batches)
}

func (untestable) ProbeWrite(context.Context, backend.Partition) error { return problem.ErrUntested }

// Only a real write can end the problem of a write, unless the whole backend was slow.
func TestWritesThatNoProbeCanTest(t *testing.T) {
	wrap := func(s *store) backend.Backend { return untestable{s} }
	write := func(s scene) { s.write(time.Second) }
	mark := func(s scene) { s.WriteMarkers(s.t.Context(), []backend.Marker{{Partition: partition}}) }
	slow := taking(3 * time.Second)
	slowlyFailing := func(ctx context.Context, _ int64, _ bool) error { return cmp.Or(slow(ctx, 0, false), errStrange) }
	for name, c := range map[string]struct {
		call           func(scene)
		probes, others fault
		left           int
	}{
		"they have hung":                   {write, taking(time.Hour), failing(nil), 1},
		"they have hung on a slow backend": {write, taking(time.Hour), slow, 0},
		"they have failed on a slow one":   {write, failing(backend.ErrStorage), slow, 1},
		"markers have hung on a slow one":  {mark, taking(time.Hour), slowlyFailing, 1},
	} {
		runAround(t, name, false, wrap, func(s scene) {
			s.inject(func(ctx context.Context, _ int64, dry bool) error {
				if dry {
					return c.probes(ctx, 0, dry)
				}
				return c.others(ctx, 0, dry)
			})
			c.call(s)
			time.Sleep(2 * time.Minute)
			require.Len(s.t, s.Problems(s.t.Context()), 1)
			s.heal()
			time.Sleep(time.Minute)
			require.Len(s.t, s.Problems(s.t.Context()), c.left)
		})
	}
}

func TestOutdatedProbeEndsNothing(t *testing.T) {
	first := call{subject: subject{op: opRead}}
	other := call{subject: first.subject, offset: 5}
	for name, meanwhile := range map[string]func(*tracker){
		"another read fails": func(tr *tracker) { tr.record(&other, failed, errStrange) },
		"the read succeeds, and fails again": func(tr *tracker) {
			tr.succeeded(&first)
			tr.forget(first.subject)
			tr.record(&first, failed, errStrange)
		},
	} {
		tr := newTracker(func(subject) bool { return true })
		tr.record(&first, abandoned, context.Canceled)
		tr.now.Add(alarm.Interval)
		due := tr.review()[0]
		meanwhile(tr)
		tr.probed(due, alarm.Passed, nil)
		require.True(t, tr.tracks(opRead), name)
		tr.now.Add(alarm.Interval)
		tr.probed(tr.review()[0], alarm.Passed, nil)
		require.False(t, tr.tracks(opRead), name)
	}
}

func TestCallsThatEndWithoutResult(t *testing.T) {
	run(t, "one counts only once it is overdue", func(s scene) {
		gone, leave := context.WithCancel(s.t.Context())
		leave()
		for age, want := range map[alarm.Ticks]verdict{overdue: abandoned, overdue + 1: failed} {
			got, _ := judgeCall(gone, gone.Err(), age, false)
			require.Equal(s.t, want, got)
		}
	})
	run(t, "the problem begins with the probe", func(s scene) {
		s.inject(failing(backend.ErrStorage))
		s.write(0)
		time.Sleep(32 * time.Second)
		s.expect()
		time.Sleep(sampleInterval)
		since := s.Problems(s.t.Context())[0].Since
		s.tracker.now.Add(-3) // the process was frozen
		require.Equal(s.t, since, s.Problems(s.t.Context())[0].Since)
	})
	run(t, "a refusal causes no probe", func(s scene) {
		s.inject(failing(backend.ErrTooLarge))
		s.write(time.Second)
		require.False(s.t, s.tracker.tracks(opAppend))
	})
	runDecorated(t, "neither hides a plugin's latest error", func(s scene) {
		s.inject(failing(errStrange))
		s.writeFor(time.Minute)
		require.Nil(s.t, s.entryOf(subject{op: opAppend, partition: partition}).call.batches, "the request's memory is reused")
		s.inject(failing(errOther))
		s.write(time.Second)
		s.inject(failing(context.DeadlineExceeded))
		s.write(0)
		s.expect(writesFail + "other")
	})
}

func (s scene) entryOf(of subject) entry {
	s.tracker.mu.Lock()
	defer s.tracker.mu.Unlock()
	return *s.tracker.entries[of]
}

func TestCallsInFlight(t *testing.T) {
	var f inFlight
	for began := range alarm.Ticks(500) {
		c := call{subject: subject{op: opRead}, began: began}
		shard, slot := f.add(&c)
		require.Empty(t, f.begunBy(began-1))
		require.Equal(t, []call{c}, f.begunBy(began))
		require.Zero(t, slot, "it is reused")
		require.Empty(t, shard.free)
		shard.remove(slot)
	}
}
