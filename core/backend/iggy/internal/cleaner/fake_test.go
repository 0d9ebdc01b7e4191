package cleaner

import (
	"context"
	"errors"
	"math"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/topicconfig"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const recordSize = 100

var errInjected = errors.New("injected failure")

// fakeLog is a partition of an Iggy 0.9 server with its entry in the journal.
type fakeLog struct {
	all      []Record // ever appended, also those of deleted segments
	end      int64
	deleted  int64   // by DeleteRecords
	segments []int64 // first offsets
	active   int64   // bytes in the last segment
	// watermark is the offset before which the server has promised to delete segments.
	watermark int64
	blocked   bool // by a native consumer's offset

	// size is that of the next records, and guess what Extent takes for the size of all.
	size, guess int64

	segmentSize int64
	state       *State
	journal     []byte
	problem     Problem

	calls, read int
	// before runs at the start of each request, and may fail it.
	before func() error
}

func newFakeLog(segmentSize int64) *fakeLog {
	return &fakeLog{segments: []int64{0}, size: recordSize, guess: recordSize, segmentSize: segmentSize, before: func() error { return nil }}
}

func value(key string) compaction.Record { return compaction.Record{Key: []byte(key)} }
func tombstone(key string) compaction.Record {
	return compaction.Record{Key: []byte(key), Tombstone: true}
}

// send appends one batch.
func (l *fakeLog) send(records ...compaction.Record) {
	appended := time.Now().UnixMicro()
	if n := len(l.all); n > 0 {
		appended = max(appended, l.all[n-1].Appended+1)
	}
	for _, r := range records {
		r.Offset = l.end
		l.all = append(l.all, Record{Record: r, Appended: appended, Size: l.size})
		l.end, l.active = l.end+1, l.active+l.size
	}
	if l.active += 30; l.segmentSize > 0 && l.active >= l.segmentSize {
		l.segments, l.active = append(l.segments, l.end), 0
	}
}

func (l *fakeLog) stored() int64 { return l.segments[0] }
func (l *fakeLog) start() int64  { return l.state.LogStart(l.deleted, l.stored()) }

// reconcile carries out the deletions that the server has promised.
func (l *fakeLog) reconcile() {
	for !l.blocked && len(l.segments) > 1 && l.segments[1] <= l.watermark {
		l.segments = l.segments[1:]
	}
}

// visible returns what a consumer reads from the start, the way Fetch does.
func (l *fakeLog) visible() (records []Record) {
	hidden := l.state.Cursor(l.start())
	for _, r := range l.all {
		if r.Offset >= max(l.start(), l.stored()) && !hidden.Hides(r.Offset) {
			records = append(records, r)
		}
	}
	return records
}

func (l *fakeLog) offsets() (offsets []int64) {
	for _, r := range l.visible() {
		offsets = append(offsets, r.Offset)
	}
	return offsets
}

func (l *fakeLog) request() error {
	l.calls++
	return l.before()
}

func (l *fakeLog) Extent(context.Context) (Extent, error) {
	return Extent{Start: l.start(), End: l.end, Stored: l.stored(), MeanSize: l.guess}, nil
}

func (l *fakeLog) Scan(_ context.Context, from, to int64, visit func(Record) bool) error {
	if err := l.request(); err != nil {
		return err
	}
	i, _ := slices.BinarySearchFunc(l.all, max(from, l.stored()), func(r Record, offset int64) int { return int(r.Offset - offset) })
	for _, r := range l.all[i:] {
		if l.read++; r.Offset >= to || !visit(r) {
			break
		}
	}
	return nil
}

func (l *fakeLog) Size(_ context.Context, from, to, enough int64, _ *compaction.Throttle) (size int64, _ error) {
	for _, r := range l.all {
		if max(from, l.stored()) <= r.Offset && r.Offset < to && size < enough {
			size += r.Size
		}
	}
	return size, l.request()
}

func (l *fakeLog) FirstAppended(ctx context.Context, from, to int64) (ms int64, found bool, err error) {
	err = l.Scan(ctx, from, to, func(r Record) bool {
		ms, found = r.Appended/1000, true
		return false
	})
	return ms, found, err
}

func (l *fakeLog) AppendedSince(_ context.Context, ms int64) (int64, error) {
	for _, r := range l.all {
		if r.Appended/1000 >= ms {
			return r.Offset, l.request()
		}
	}
	return l.end, l.request()
}

func (l *fakeLog) State() *State { return l.state }

func (l *fakeLog) SaveState(_ context.Context, old, next *State) error {
	if err := l.request(); err != nil {
		return err
	}
	if old != l.state {
		return ErrStale
	}
	l.journal = next.Bytes()
	if err := l.before(); err != nil {
		return err // stored, but the response is lost
	}
	l.state = next
	return nil
}

// DeleteSegments has no pin: the count alone has to be right.
func (l *fakeLog) DeleteSegments(_ context.Context, state *State, stored, before int64, count uint32) error {
	if err := l.request(); err != nil {
		return err
	}
	if state != l.state || stored != l.stored() {
		return ErrStale
	}
	if l.watermark = max(l.watermark, l.segments[count]); l.segments[count] > before {
		panic("the segments end after the pin")
	}
	if l.blocked {
		return ErrBlocked
	}
	return l.before()
}

func (l *fakeLog) TendPin(context.Context) error { return nil }

func (l *fakeLog) Report(_ context.Context, problem Problem, _ error) { l.problem = problem }

// rig is a cleaner with one partition. It needs a synctest bubble.
type rig struct {
	*testing.T
	*fakeLog
	cfg     topicconfig.Config
	opts    Options
	cleaner *Cleaner
}

func newRig(t *testing.T, segmentSize int64) *rig {
	r := &rig{
		T: t, fakeLog: newFakeLog(segmentSize),
		cfg: topicconfig.Config{
			Compact: true, SegmentMs: 1000, SegmentBytes: 1 << 30, DeleteRetentionMs: 60_000, MaxCompactionLagMs: math.MaxInt64,
		},
		opts: Options{MaxKeys: 1000, MaxStateBytes: 1 << 20, Now: time.Now, Log: zap.NewNop()},
	}
	r.restart()
	return r
}

// restart forgets everything that is not in the journal.
func (r *rig) restart() {
	r.cleaner, r.state = New(r.opts), nil
	if r.journal != nil {
		var err error
		if r.state, err = Decode(r.journal); err != nil {
			r.Fatal(err)
		}
	}
}

// after lets time pass and runs a round.
func (r *rig) after(d time.Duration) {
	time.Sleep(d)
	settings := func() Settings { return Settings{Config: r.cfg, SegmentSize: r.segmentSize} }
	r.cleaner.Round(r.Context(), []Partition{{Log: r.fakeLog, Settings: settings}})
}
