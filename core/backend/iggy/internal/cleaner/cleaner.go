package cleaner

import (
	"cmp"
	"context"
	"errors"
	"time"

	"go.uber.org/zap"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/rewrite"
	"github.com/iggykafka/gateway/core/backend/internal/compaction"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// This file has the cleaner's view of a partition, and the round that visits all partitions. For each, it runs
// a pass (pass.go) if one is due (due.go), and frees disk space: by deleting segments (segments.go), or by a
// rewrite (rewriting.go).

// Record is a stored record as the cleaner sees it. A message that is not a Kafka record has no key.
type Record struct {
	compaction.Record
	// Appended is when the server stored it, in µs since the epoch. All messages of
	// one send have the same time.
	Appended int64
	// Size is at most the number of bytes that it takes in a segment.
	Size int64
}

// Extent has the bounds of a log, and estimates of the sizes in it.
type Extent struct {
	// Start is the log start offset that clients see.
	Start int64
	// End is the offset before which records may be compacted: the log end offset, or
	// the last stable offset of a log with open transactions.
	End int64
	// Stored is the first offset that the server has.
	Stored int64
	// MeanSize is the size of a recent record in bytes, and at least 1. That record may be a transaction
	// marker, so MeanSize is only good for planning reads. Whether a pass is due depends on Log.Size.
	MeanSize int64
	// PerMessage is the estimated number of records in one Iggy message. 0 counts as 1.
	PerMessage int64
}

// Log is the cleaner's access to one partition. It must be comparable: the cleaner discards what it
// remembers of a partition if that has a different Log than in the last round.
type Log interface {
	// Extent may return outdated values. It is called for idle partitions too, so it should do I/O
	// only if it has no values yet.
	Extent(ctx context.Context) (Extent, error)
	// Scan visits the stored records between two offsets in order, until visit returns false. That includes
	// hidden records, except those in a base. A record's key is valid only during the call of visit.
	Scan(ctx context.Context, from, to int64, visit func(Record) bool) error
	// Size returns the bytes of the stored messages between two offsets, hidden ones included. It may
	// stop counting at enough. If it has to read messages, it does so within the throttle's rate.
	Size(ctx context.Context, from, to, enough int64, throttle *compaction.Throttle) (int64, error)
	// FirstAppended returns when the first message between two offsets was appended, in
	// ms since the epoch.
	FirstAppended(ctx context.Context, from, to int64) (ms int64, found bool, err error)
	// AppendedSince returns the first offset that was appended at or after a time in
	// ms since the epoch, or the log end offset.
	AppendedSince(ctx context.Context, ms int64) (int64, error)

	// State returns the current state. After a truncation it returns a different
	// pointer, so that a pass over the lost records cannot be saved.
	State() *State
	// SaveState stores next durably and then makes it current. It returns ErrStale if
	// old is no longer current.
	SaveState(ctx context.Context, old, next *State) error

	// DeleteSegments deletes the first count segments, which are sealed and end before the offset before.
	// It does so only if the log still begins at the offset stored, and state is still current. It returns
	// ErrBlocked if the server accepts the request but deletes nothing.
	DeleteSegments(ctx context.Context, state *State, stored, before int64, count uint32) error
	// TendPin maintains the consumer offset that limits deletions of segments. It usually sends no request.
	TendPin(ctx context.Context) error
	// Report stores why compaction is stopped or behind. A nil cause clears that status.
	Report(ctx context.Context, problem Problem, cause error)
}

// ErrStale means that a log was truncated, deleted or reconfigured during a pass.
var ErrStale = errors.New("the log changed during compaction")

// Partition is a log with its settings.
type Partition struct {
	ID    backend.Partition
	Topic string
	Log   Log
	// Rewriter is used only if the topic is rewritten, or the state has a base.
	Rewriter Rewriter
	// Settings returns the current settings. A round can take long, and clients may
	// change them meanwhile.
	Settings func() Settings
}

// Settings say what the cleaner may do with a partition.
type Settings struct {
	Config topicconfig.Config
	// SegmentSize is the size at which the server seals a segment. It is 0 if the
	// cleaner must not delete segments: the server cannot do it safely, or deletes
	// segments of this topic by itself.
	SegmentSize int64
	// RetentionMs and RetentionBytes are the limits that the cleaner applies to a partition whose Rewriter
	// it uses; see retention.go. A negative limit means none.
	RetentionMs, RetentionBytes int64
	// Deleted is true once the topic's deletion has begun. Requests for it are then expected to fail.
	Deleted bool
}

// Options configure a Cleaner.
type Options struct {
	// MaxKeys is the largest number of distinct keys that one pass may index.
	MaxKeys int
	// MaxStateBytes bounds the states of all partitions together. Each partition may
	// use up to 4 KiB even if the others have used it all.
	MaxStateBytes int64
	// Rate limits reading, in bytes per second; 0 is unlimited.
	Rate int64
	// KeepBytes is about how much of the end of a log is never deleted, because
	// producer state is rebuilt from it.
	KeepBytes int64
	Now       func() time.Time
	Log       *zap.Logger
}

const (
	// minStateBytes is the size of state that every partition may have, however large the others are.
	minStateBytes = 4 << 10
	// maxStateBytes is the largest state of one partition: half a journal commit.
	maxStateBytes = 16 << 20
	// longBackoff follows a failure that an early retry cannot fix.
	longBackoff = 10 * time.Minute
)

// Cleaner compacts partitions, one at a time. It is not safe for concurrent use.
type Cleaner struct {
	opts     Options
	notes    map[backend.Partition]*notes
	failures rate.Sometimes // limits how often failures are logged
	slow     bool           // the last round took slowRound or longer
}

// notes is what the cleaner remembers of a partition between rounds, to avoid I/O.
type notes struct {
	log      Log       // a partition that returns from another gateway has a new Log, and gets new notes
	dirty    dirtyPart // decides when a pass is due
	retryAt  time.Time // no pass runs before then, because the last one's state was too large
	reclaim  reclaim   // the search for segments to delete, in a partition that is not rewritten
	backlog  bool      // the last pass ended early, because not all dirty keys fitted in memory
	troubled int       // the number of consecutive rounds with a Problem
	// keptBytes is the size of the records that the last pass has kept, or 0 if it is unknown.
	keptBytes int64
	rewriting *rewriting // nil until the partition is rewritten or has a base
}

// New returns a cleaner.
func New(opts Options) *Cleaner {
	return &Cleaner{opts: opts, failures: rate.Sometimes{Interval: time.Minute}}
}

// Round does the work that is due in the partitions. A failure in one partition is
// logged and does not stop the others.
func (c *Cleaner) Round(ctx context.Context, partitions []Partition) {
	// free is the part of MaxStateBytes that no partition's state uses.
	free, began := c.opts.MaxStateBytes, time.Now()
	for _, p := range partitions {
		free -= stateSize(p.Log.State())
	}
	known := c.notes
	c.notes = make(map[backend.Partition]*notes, len(known))
	for _, p := range partitions {
		before := p.Log.State()
		if err := p.Log.TendPin(ctx); err != nil {
			c.logFailure(ctx, p, err)
		}
		if !needsCleaner(p.Settings(), before) {
			p.Log.Report(ctx, "", nil)
			continue
		}
		n := known[p.ID]
		if n == nil || n.log != p.Log {
			n = &notes{log: p.Log}
		}
		c.notes[p.ID] = n
		err := c.clean(ctx, p, n, free+stateSize(before))
		// If the last round was slow and this one has compacted more records, those had to wait for the cleaner.
		waited := c.slow && p.Log.State().Clean() > before.Clean()
		c.report(ctx, p, n, waited, err)
		free -= stateSize(p.Log.State()) - stateSize(before)
	}
	c.slow = time.Since(began) >= slowRound
}

// needsCleaner reports whether a partition is compacted, may lose segments, or has state from an earlier compaction.
func needsCleaner(s Settings, state *State) bool {
	hasState := state.End() != 0 || state.Base() != (rewrite.Base{})
	return s.Config.Compact || s.SegmentSize != 0 || hasState
}

func stateSize(s *State) int64 { return int64(len(s.Bytes())) }

// stateLimit returns how large the next state of a partition may be. available is what the other
// partitions leave of Options.MaxStateBytes. A state may always stay as large as it is.
func stateLimit(s *State, available int64) int64 {
	return min(max(available, stateSize(s), minStateBytes), maxStateBytes)
}

// clean does the work of one round for one partition. In a partition that is not rewritten, it deletes
// segments before it compacts, so that a record has been hidden for a whole round before it is deleted.
func (c *Cleaner) clean(ctx context.Context, p Partition, n *notes, available int64) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	if p.Rewriter != nil && (p.Settings().Config.Rewrite || p.Log.State().Base() != (rewrite.Base{})) {
		n.rewriting = cmp.Or(n.rewriting, new(rewriting))
		round := rewriteRound{Cleaner: c, rewriting: n.rewriting, p: p, passNotes: n, available: available}
		return round.run(ctx)
	}
	deleteErr := c.deleteSegments(ctx, p, &n.reclaim)
	state := p.Log.State() // read first, so that SaveState fails if a truncation outdates the extent
	extent, err := p.Log.Extent(ctx)
	switch {
	case err != nil:
	case p.Settings().Config.Compact:
		_, err = c.compact(ctx, p, n, state, extent, passLimits{keys: c.opts.MaxKeys, stateBytes: stateLimit(state, available)})
	case state.End() > 0 && state.End() <= extent.Start:
		err = p.Log.SaveState(ctx, state, nil) // the topic is no longer compacted, and all its hidden records have expired
	}
	return errors.Join(deleteErr, err)
}

// scan calls Log.Scan, and slows it down to the throttle's rate.
func scan(ctx context.Context, log Log, throttle *compaction.Throttle, from, to int64, visit func(Record) bool) error {
	const step = 64 << 10
	var (
		unpaid    int64 // the bytes that were read, and not yet passed to the throttle
		throttled error
	)
	err := log.Scan(ctx, from, to, func(r Record) bool {
		unpaid += r.Size
		if unpaid >= step {
			throttled = throttle.Spend(ctx, unpaid)
			unpaid = 0
		}
		return throttled == nil && visit(r)
	})
	return errors.Join(err, throttled, throttle.Spend(ctx, unpaid))
}
