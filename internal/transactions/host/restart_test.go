package host_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator/transaction"
)

// sendVolatile sends an offset of a group that does not survive a restart, as a producer of an ID.
func (f *fixture) sendVolatile(id string, p transaction.Producer, offset int64) transaction.Code {
	r := f.offsets(offset)
	r.ID, r.Producer, r.VolatileGroup = id, p, true
	return f.host.CommitOffsets(f.Context(), r)
}

func TestTransactionFromBeforeARestartMustAbortToSendOffsets(t *testing.T) {
	for _, bump := range []bool{false, true} {
		run(t, func(f *fixture) {
			f.ok(f.write(p0))
			f.crash()
			f.ok(f.write(p1))
			for range 2 {
				require.Equal(f, transaction.UnknownMemberID, f.sendVolatile(id, f.producer, 5))
			}
			require.False(f, f.pending())
			f.ok(f.end(false, bump))

			f.ok(f.sendVolatile(id, f.producer, 6))
			f.ok(f.end(true, bump))
			require.EqualValues(f, 6, f.committed())
		})
	}
}

func TestPersistentGroupAcceptsOffsetsAfterARestart(t *testing.T) {
	run(t, func(f *fixture) {
		f.ok(f.write(p0))
		f.crash()
		f.ok(f.sendOffset(5))
	})
}

func TestOffsetsFromBeforeARestartCommitAndExcludeOthers(t *testing.T) {
	run(t, func(f *fixture) {
		f.ok(f.sendVolatile(id, f.producer, 5))
		f.crash()
		require.True(f, f.pending())
		other := f.mustInit("other")
		require.Equal(f, transaction.UnknownMemberID, f.sendVolatile("other", other, 5))
		f.ok(f.end(true, true))
		require.EqualValues(f, 5, f.committed())

		// The producer's next offsets are no longer from before the restart.
		f.wait(f.cfg.MaxTimeout)
		f.ok(f.sendVolatile(id, f.producer, 6))
		f.ok(f.sendVolatile("other", other, 7))
	})
}

// The application may have begun the transaction before the restart without sending anything.
func TestFirstOffsetsSoonAfterARestartMustAbort(t *testing.T) {
	run(t, func(f *fixture) {
		f.crash()
		f.ok(f.write(p0))
		require.Equal(f, transaction.UnknownMemberID, f.sendVolatile(id, f.producer, 5))
		f.ok(f.end(false, true))
		f.ok(f.sendVolatile(id, f.producer, 5))
	})
}

func TestFirstOffsetsLongAfterARestart(t *testing.T) {
	for name, test := range map[string]struct {
		meanwhile func(*fixture)
		want      transaction.Code
	}{
		"nothing happened":  {func(*fixture) {}, transaction.None},
		"another committed": {func(f *fixture) { f.commitOutside(5) }, transaction.UnknownMemberID},
		"another is about to commit": {
			func(f *fixture) { f.ok(f.sendVolatile("other", f.mustInit("other"), 5)) }, transaction.UnknownMemberID,
		},
		"a commit without offsets came first": {
			func(f *fixture) { f.commitOutside(5); f.ok(f.write(p0)); f.ok(f.end(true, true)) }, transaction.UnknownMemberID,
		},
		"a new instance took over": {func(f *fixture) { f.commitOutside(5); f.producer = f.mustInit(id) }, transaction.None},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(f *fixture) {
				f.commitOutside(0)
				f.crash()
				f.wait(f.cfg.MaxTimeout)
				test.meanwhile(f)
				require.Equal(f, test.want, f.sendVolatile(id, f.producer, 5))
				f.ok(f.end(test.want == transaction.None, true))
				f.ok(f.sendVolatile(id, f.producer, 6))
			})
		})
	}
}

// The groups have been saved since the first restart. The second loses none of them, but the transaction has outlived
// its consumer's membership all the same.
func TestTransactionFromBeforeAChangeOfCoordinatorMustAbortAfterAnyRestart(t *testing.T) {
	run(t, func(f *fixture) {
		f.ok(f.write(p0))
		time.Sleep(time.Second)
		f.crash()
		savedSince := time.Now()
		send := func(offset int64) transaction.Code {
			r := f.offsets(offset)
			r.SavedSince = savedSince
			return f.host.CommitOffsets(f.Context(), r)
		}
		time.Sleep(time.Second)
		f.crash()
		require.Equal(f, transaction.UnknownMemberID, send(5))
		f.ok(f.end(false, false))

		f.ok(f.write(p0))
		f.crash()
		f.ok(send(6))
	})
}
