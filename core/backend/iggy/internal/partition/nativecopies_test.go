package partition

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// sentBy returns the messages that the gateway sends during a call.
func (f *writerFakes) sentBy(call func()) (sent []message.Message) {
	f.writes.each = func(messages []message.Message) error {
		for _, m := range messages {
			m.Payload, m.UserHeaders = slices.Clone(m.Payload), slices.Clone(m.UserHeaders)
			sent = append(sent, m)
		}
		return nil
	}
	call()
	f.writes.each = nil
	return sent
}

// withNewIDs returns copies such as a native client makes from payloads and user headers.
func withNewIDs(messages []message.Message) []message.Message {
	copies := slices.Clone(messages)
	for i := range copies {
		copies[i].Header.Id = message.RandomID()
	}
	return copies
}

func TestCopiesAreNoLateWrites(t *testing.T) {
	t.Parallel()
	f := newWriterFakes(t, 2, withFences)
	elsewhere := f.sentBy(func() { require.Equal(t, storedAt(0), f.append(1, by(1, 0, "x", "y"))) })
	here := f.sentBy(func() { require.Equal(t, storedAt(0), f.append(0, by(1, 0, "a"))) })
	f.crash()
	f.FenceAll(t.Context())

	f.writes.write(0, withNewIDs(here))
	f.writes.write(0, here) // this is what a late write looks like
	f.writes.write(0, elsewhere)
	for range 2 {
		require.Equal(t, []string{"a", "a", "x", "y"}, f.visible())
		f.crash()
	}
	// A copy that has kept its ID must not make the producer's next batch look like a duplicate.
	require.Equal(t, storedAt(5), f.append(0, by(1, 1, "b")))
}

func TestCopiesBelongToNoTransaction(t *testing.T) {
	t.Parallel()
	f := newTxnFakes(t, withFences)
	records := f.sentBy(func() { f.transact(7, 0, "committed") })
	commit := f.sentBy(func() { f.mark(7, true) })

	// The copy has the user headers of the record after it, and the copied marker lies within an open transaction.
	f.writes.write(0, withNewIDs(records))
	f.transact(7, 1, "aborted")
	f.writes.write(0, withNewIDs(commit))
	f.mark(7, false)
	f.writes.write(0, withNewIDs(records)) // no marker follows
	require.Equal(t, storedAt(7), f.append(0, by(8, 0, "plain")))

	for _, restart := range []func(){func() {}, f.kill, f.rest, f.again} {
		restart()
		require.Equal(t, backend.Bounds{End: 8}, f.stable().Bounds)
		require.Equal(t, []string{"committed", "committed", "committed", "plain"}, f.committed())
	}
}
