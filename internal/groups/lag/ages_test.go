package lag

import (
	"context"
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/uuid"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// fakeLog is a topic whose partitions all have the same batches.
type fakeLog struct {
	backend.Stable
	topic   backend.Topic
	batches []record.Batch
	open    bool // a transaction holds back the last stable offset

	reads int
	delay time.Duration // of each read
	err   error
}

func (l *fakeLog) AllTopics(context.Context) ([]backend.Topic, error) {
	return []backend.Topic{l.topic}, nil
}

// fakeReader has the methods of a fakeLog that its fields would hide.
type fakeReader struct{ *fakeLog }

func (l fakeReader) Stable(context.Context, backend.Partition) (backend.Stable, error) {
	return l.fakeLog.Stable, l.err
}

func (l fakeReader) Read(_ context.Context, r backend.Read) (out []byte, _ backend.Bounds, _ error) {
	l.reads++
	time.Sleep(l.delay)
	for _, b := range l.batches {
		if b.LastOffset() < r.Offset {
			continue
		}
		if len(out) > 0 && len(out)+len(b.Bytes) > r.MaxBytes {
			break
		}
		out = append(out, b.Bytes...)
	}
	return out, l.Bounds, nil
}

// fixture is a log, and an Ages that has known its topic from the start. It needs virtual time.
type fixture struct {
	*fakeLog
	t    *testing.T
	ages *Ages
}

func run(t *testing.T, name string, test func(t *testing.T, f *fixture)) {
	t.Run(name, func(t *testing.T) {
		synctest.Test(t, func(t *testing.T) {
			f := &fixture{fakeLog: &fakeLog{topic: backend.Topic{ID: uuid.UUID{1}}}, t: t}
			f.restart()
			test(t, f)
		})
	})
}

func (f *fixture) restart() {
	f.ages = NewAges(fakeReader{f.fakeLog})
	f.ages.Refresh(f.t.Context())
}

func (f *fixture) append(b recordtest.Batch) {
	b.BaseOffset = f.End
	f.batches = append(f.batches, b.Batch(f.t))
	f.End += int64(len(b.Records))
	if !f.open {
		f.LastStable = f.End
	}
}

func (f *fixture) produceAt(timestamp int64) { f.append(recordtest.Values("v").At(timestamp)) }

func (f *fixture) produce() { f.produceAt(time.Now().UnixMilli()) }

// begin opens a transaction with n batches. end writes its marker.
func (f *fixture) begin(n int) (end func(commit bool)) {
	const producer, control = 7, 0x20
	first := f.End
	f.open = true
	batch := func() recordtest.Batch {
		return recordtest.Values("v").At(time.Now().UnixMilli()).From(producer, 0, 0).Transactional()
	}
	for range n {
		f.append(batch())
	}
	return func(commit bool) {
		if !commit {
			f.Aborted = append(f.Aborted, backend.AbortedTransaction{ProducerID: producer, FirstOffset: first, MarkerOffset: f.End, LastStable: f.End + 1})
		}
		marker := batch()
		marker.Attributes |= control
		f.open = false
		f.append(marker)
	}
}

func (f *fixture) position(index int32, offset int64) Position {
	return Position{Group: "g", Partition: backend.Partition{Topic: f.topic.ID, Index: index}, Offset: offset, Bounds: f.Bounds}
}

func (f *fixture) measure(effort Effort, offset int64) time.Duration {
	return f.ages.Measure(f.t.Context(), effort, []Position{f.position(0, offset)})[0]
}

func (f *fixture) age(offset int64) time.Duration { return f.measure(Interactive, offset) }

// scrapeFor measures a position every 15 seconds, and returns its last age.
func (f *fixture) scrapeFor(d time.Duration, offset int64) (age time.Duration) {
	for range d / (15 * time.Second) {
		time.Sleep(15 * time.Second)
		f.ages.Refresh(f.t.Context())
		age = f.measure(Periodic, offset)
	}
	return age
}

func TestNothingWaits(t *testing.T) {
	for name, prepare := range map[string]func(f *fixture) (committed int64){
		"a trailing marker": func(f *fixture) int64 { f.begin(1)(true); return 1 },
		"an aborted tail":   func(f *fixture) int64 { f.begin(1000)(false); return 0 },
		"an open transaction": func(f *fixture) int64 {
			f.begin(1)
			f.produce()
			return 0
		},
		"an emptied log": func(f *fixture) int64 {
			f.produce()
			f.Start = f.End
			return 0
		},
		"a commit beyond the end": func(f *fixture) int64 { f.produce(); return 9 },
		"a batch whose last records were compacted away": func(f *fixture) int64 {
			raw := recordtest.Values("v").Bytes()
			raw[26] = 5 // the last byte of the last offset's delta
			b, _, err := record.Parse(recordtest.Seal(raw))
			require.NoError(f.t, err)
			f.batches, f.End, f.LastStable = []record.Batch{b}, 6, 6
			return 1
		},
	} {
		run(t, name, func(t *testing.T, f *fixture) {
			committed := prepare(f)
			time.Sleep(time.Hour)
			require.Zero(t, f.age(committed))
			require.Less(t, f.reads, 10)
			reads := f.reads
			require.Zero(t, f.scrapeFor(time.Hour, committed))
			require.Equal(t, reads, f.reads, "the result holds until the log grows")
		})
	}
}

func TestAgeIsRight(t *testing.T) {
	const years = 3 * 365 * 24 * time.Hour
	run(t, "a burst after idleness", func(t *testing.T, f *fixture) {
		f.produce()
		f.age(1)
		time.Sleep(75 * time.Hour)
		f.produce()
		time.Sleep(time.Minute)
		require.Equal(t, time.Minute, f.age(1))
	})
	run(t, "behind a marker and an aborted transaction", func(t *testing.T, f *fixture) {
		f.begin(1)(true)
		f.begin(100)(false)
		time.Sleep(time.Hour)
		f.produce()
		time.Sleep(time.Minute)
		f.produce()
		require.Equal(t, time.Minute, f.age(1))
	})
	run(t, "a transaction that commits", func(t *testing.T, f *fixture) {
		end := f.begin(1)
		time.Sleep(time.Minute)
		require.Zero(t, f.age(0))
		end(true)
		require.Equal(t, time.Minute, f.age(0))
	})
	run(t, "a gap", func(t *testing.T, f *fixture) {
		f.End = 1000
		time.Sleep(time.Hour)
		f.produce()
		time.Sleep(time.Minute)
		require.Equal(t, time.Minute, f.age(3))
	})
	for name, skew := range map[string]func() int64{
		"old timestamps":    func() int64 { return time.Now().Add(-years).UnixMilli() },
		"future timestamps": func() int64 { return time.Now().Add(years).UnixMilli() },
		"no timestamps":     func() int64 { return -1 },
	} {
		run(t, name, func(t *testing.T, f *fixture) {
			f.scrapeFor(24*time.Hour, 0)
			f.produceAt(skew())
			require.InDelta(t, time.Hour, f.scrapeFor(time.Hour, 0), float64(15*time.Second))
			require.Equal(t, 1, f.reads)
		})
	}
	run(t, "old timestamps in a new topic that nobody has measured", func(t *testing.T, f *fixture) {
		f.topic.ID = uuid.UUID{2}
		f.produceAt(time.Now().Add(-years).UnixMilli())
		time.Sleep(time.Minute)
		f.ages.Refresh(t.Context())
		require.Equal(t, time.Minute, f.age(0))
	})
	run(t, "a reset, retention and a restart", func(t *testing.T, f *fixture) {
		for range 3 {
			f.produce()
			f.scrapeFor(time.Hour, f.End)
		}
		require.Equal(t, time.Hour, f.age(2))
		require.Equal(t, 3*time.Hour, f.age(0))
		f.Start = 1
		require.Equal(t, 2*time.Hour, f.age(0))
		f.restart()
		require.Equal(t, 2*time.Hour, f.age(0))
	})
	run(t, "a log that was truncated", func(t *testing.T, f *fixture) {
		f.produce()
		f.produce()
		require.Equal(t, time.Hour, f.scrapeFor(time.Hour, 1))
		f.batches, f.End = f.batches[:1], 1
		require.Zero(t, f.age(1))
		f.produce()
		require.Equal(t, time.Minute, f.scrapeFor(time.Minute, 1))
	})
}

func TestUnknownIsNotZero(t *testing.T) {
	run(t, "no commit", func(t *testing.T, f *fixture) {
		f.produce()
		require.Equal(t, UnknownAge, f.age(NoCommit))
	})
	run(t, "an unreachable leader", func(t *testing.T, f *fixture) {
		f.produce()
		f.err = backend.ErrUnavailable
		require.Equal(t, UnknownAge, f.scrapeFor(time.Minute, 0))
		f.err = nil
		require.Equal(t, time.Minute, f.age(0))
	})
	run(t, "a log that returns nothing", func(t *testing.T, f *fixture) {
		f.End, f.LastStable = 1, 1
		require.Equal(t, UnknownAge, f.age(0))
	})
	run(t, "no timestamp and no earlier sample", func(t *testing.T, f *fixture) {
		f.produceAt(-1)
		time.Sleep(time.Hour)
		require.Equal(t, UnknownAge, f.age(0))
		require.Equal(t, time.Hour, f.scrapeFor(time.Hour, 0), "it has waited at least since it was first seen")
	})

	combined := func(partitions ...[2]int64) time.Duration {
		var o Oldest
		for _, p := range partitions {
			o.Add(time.Duration(p[0])*time.Second, p[1])
		}
		return o.Age()
	}
	require.Equal(t, UnknownAge, combined())
	require.Equal(t, UnknownAge, combined([2]int64{1, 9}, [2]int64{-1, 5}))
	require.Equal(t, UnknownAge, combined([2]int64{0, 0}, [2]int64{-1, -1}))
	require.Zero(t, combined([2]int64{0, 0}, [2]int64{-1, 0}), "nothing can wait in an empty partition")
	require.Equal(t, time.Minute, combined([2]int64{60, 1}, [2]int64{-1, 5}))
}

func TestScrapesReadLittle(t *testing.T) {
	scrape := func(f *fixture, offset int64) []time.Duration {
		positions := make([]Position, 10_000)
		for i := range positions {
			positions[i] = f.position(int32(i), offset)
		}
		return f.ages.Measure(f.t.Context(), Periodic, positions)
	}
	run(t, "current partitions", func(t *testing.T, f *fixture) {
		scrape(f, 0)
		for range 3 {
			committed := f.End
			f.produce()
			time.Sleep(15 * time.Second)
			require.Equal(t, make([]time.Duration, 10_000), scrape(f, committed))
		}
		require.Zero(t, f.reads)
	})
	run(t, "abandoned partitions on a slow store", func(t *testing.T, f *fixture) {
		f.produce()
		f.delay = time.Millisecond
		for scrapes := 1; slices.Contains(scrape(f, 0), UnknownAge); scrapes++ {
			require.Equal(t, 200*scrapes, f.reads, "each scrape continues with other partitions")
		}
		scrape(f, 0)
		require.Equal(t, 10_000, f.reads)
	})
	run(t, "large batches", func(t *testing.T, f *fixture) {
		f.append(recordtest.Values(string(make([]byte, 1<<20))))
		scrape(f, 0)
		require.Equal(t, 16, f.reads)
	})
	run(t, "a position that has moved since its last search", func(t *testing.T, f *fixture) {
		for range 2 {
			f.produce()
			f.scrapeFor(time.Hour, 0)
		}
		require.InDelta(t, time.Hour, f.measure(Effort{}, 1), float64(15*time.Second))
	})
}

// Whatever the timestamps are, an age is off by at most one scrape interval, or a share of itself once samples are thinned.
func TestAgesFollowTheArrivals(t *testing.T) {
	for seed := range uint64(10) {
		run(t, "", func(t *testing.T, f *fixture) {
			random := rand.New(rand.NewPCG(seed, 0))
			var arrived []time.Time
			f.age(0)
			for range 1000 {
				for range random.IntN(3)*(len(arrived)%7)/2 + random.IntN(2) {
					arrived = append(arrived, time.Now())
					f.produceAt([]int64{time.Now().UnixMilli(), -1, 1, 1 << 50}[random.IntN(4)])
				}
				f.scrapeFor(15*time.Second, f.End)
				if len(arrived) == 0 {
					continue
				}
				offset := random.IntN(len(arrived))
				want := time.Since(arrived[offset])
				require.InDelta(t, want, f.age(int64(offset)), float64(15*time.Second+want*2/3), "seed %d, offset %d", seed, offset)
				require.LessOrEqual(t, len(f.ages.history.timelines[f.position(0, 0).Partition]), maxSamples)
			}
		})
	}
}

func TestRefreshForgets(t *testing.T) {
	run(t, "", func(t *testing.T, f *fixture) {
		f.produce()
		f.age(0)
		f.topic.ID = uuid.UUID{2}
		time.Sleep(forgetAfter + time.Second)
		f.ages.Refresh(t.Context())
		require.Empty(t, f.ages.tracked)
		require.Empty(t, f.ages.history.timelines)
	})
}

func TestFormatAge(t *testing.T) {
	for age, want := range map[time.Duration]string{
		0: "0s", 999 * time.Millisecond: "0s", 42 * time.Second: "42s", 310 * time.Second: "5m10s", 185 * time.Minute: "3h5m", 52 * time.Hour: "2d4h",
	} {
		require.Equal(t, want, FormatAge(age))
	}
}

func TestGroupsAtOneOffsetShareASearch(t *testing.T) {
	run(t, "abandoned groups before a frozen one", func(t *testing.T, f *fixture) {
		f.begin(1)(false)
		f.produce()
		time.Sleep(time.Hour)
		f.produce()
		time.Sleep(time.Minute)
		var positions []Position
		for i := range 1000 {
			p := f.position(0, 0)
			p.Group = strconv.Itoa(i)
			positions = append(positions, p)
		}
		positions = append(positions, f.position(0, 3))
		f.delay = 10 * time.Millisecond
		want := append(slices.Repeat([]time.Duration{time.Hour + time.Minute}, 1000), time.Minute)
		require.Equal(t, want, f.ages.Measure(t.Context(), Periodic, positions))
		require.Equal(t, 4, f.reads)
		require.NotContains(t, f.ages.Measure(t.Context(), Periodic, positions), UnknownAge)
		require.Equal(t, 4, f.reads, "each group keeps the result")
	})
}

func TestRecordsAreDatedByTheirAppendWithoutAnyMeasurement(t *testing.T) {
	run(t, "old timestamps", func(t *testing.T, f *fixture) {
		f.produce()
		f.restart()
		p := backend.Partition{Topic: f.topic.ID}
		var appended []time.Time
		for _, pause := range []time.Duration{time.Minute, 3 * time.Hour, 10 * time.Second, 48 * time.Hour} {
			time.Sleep(pause)
			f.ages.Refresh(t.Context())
			f.ages.arrivals.note(p, f.End)
			f.produceAt(time.Now().Add(-72 * time.Hour).UnixMilli())
			appended = append(appended, time.Now())
		}
		time.Sleep(time.Minute)
		for i, at := range appended {
			ages := f.ages.Measure(t.Context(), Interactive, []Position{{Group: "g", Partition: p, Offset: int64(i + 1), Bounds: f.Bounds}})
			require.Equal(t, time.Since(at), ages[0])
		}
		f.topic.ID = uuid.UUID{2}
		f.ages.Refresh(t.Context())
		require.Empty(t, f.ages.arrivals.timelines, "the topic was deleted")
	})
}
