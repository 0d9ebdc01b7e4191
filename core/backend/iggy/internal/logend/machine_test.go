package logend

import (
	"errors"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// TestInvariants checks those of the package's comment after each of many random events. Responses arrive in any order.
func TestInvariants(t *testing.T) {
	visited := map[State]bool{}
	for seed := range uint64(200) {
		r, now := rand.New(rand.NewPCG(seed, 0)), time.Unix(1e9, 0)
		m := New(Numbering(seed%2), Lineage{}, Tail{})
		m.LoadFloor(Proof{})
		polls := []PollStart{m.BeginPoll(now)}
		for range 200 {
			now = now.Add(time.Millisecond)
			before, near := m, max(m.End+message.Position(r.IntN(4)-1), 0)
			switch r.IntN(16) {
			default:
				polls = append(polls, m.BeginPoll(now))
			case 0, 1, 2, 3:
				poll := polls[max(0, len(polls)-1-r.IntN(3))]
				_, counts := m.Observe(poll, max(near, poll.Floor), true)
				require.Equal(t, poll.TruncationCount == m.TruncationCount && !m.Lineage.Lost, counts, "seed %d", seed)
				if !counts {
					require.Equal(t, before, m, "seed %d", seed)
				}
				if before.State() == Doubted && poll.Began.Before(before.doubtedAt) {
					require.Equal(t, Doubted, m.State(), "seed %d", seed)
				}
			case 4:
				m.Confirm(near, now)
			case 5:
				m.Announce(near, now)
			case 6:
				m.Reconcile(Report{End: near, Unexplained: near < m.End}, now)
				require.Equal(t, before.State() == Lost, m.State() == Lost, "statistics decide no loss; seed %d", seed)
			case 7:
				m.Freeze(r.IntN(3) == 0)
				m.Fence(r.IntN(3) == 0)
			case 8:
				m.Hold()
			case 9:
				m.Unhold()
			case 10:
				m.RecordLoss(m.End/2, 0)
				m.Refuse(errors.New("lost"), now)
			case 11:
				m.Restore()
			case 12:
				m.Truncate(message.Mark{Position: m.End / 2, Offset: int64(m.End / 2)})
			}
			visited[m.State()] = true
			checkChange(t, seed, &before, &m)
		}
	}
	require.Len(t, visited, 4)
}

func checkChange(t *testing.T, seed uint64, before, after *Machine) {
	truncated := after.TruncationCount != before.TruncationCount
	switch {
	case after.floor < after.End:
		t.Fatalf("seed %d: the floor is below the end", seed)
	case !truncated && (after.End < before.End || after.floor < before.floor):
		t.Fatalf("seed %d: the end or the floor has moved back", seed)
	case (before.Frozen || before.Fencing) && after.End > before.End:
		t.Fatalf("seed %d: a stopped end has moved", seed)
	case after.Shown() > after.heldAt:
		t.Fatalf("seed %d: readers see held messages", seed)
	}
}
