package vsr

import (
	"strings"
	"testing"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/test/standintest"
	"github.com/iggykafka/gateway/internal/test/wiretest"
)

func on010(t *testing.T, test func(f fixture), options ...iggytest.Option) {
	t.Parallel()
	iggytest.EachOf(t, []iggytest.Version{iggytest.V010}, func(t *testing.T, start iggytest.Start) { test(newFixture(t, start(t, options...))) })
}

func TestOnlyASingleMessageExceedsThePollLimit(t *testing.T) {
	on010(t, func(f fixture) {
		third, huge := strings.Repeat("x", driver.MaxPollBytes/3), strings.Repeat("x", driver.MaxPollBytes+1)
		f.send(third, third, third)
		f.send(huge, "small")
		var counts []int
		for next := uint64(0); next < 5; {
			polled, err := f.Poll(f.Context(), topic, 0, iggcon.OffsetPollingStrategy(next), 100)
			require.NoError(f, err)
			require.EqualValues(f, 4, polled.Current)
			require.Equal(f, next, polled.Messages[0].Header.Offset)
			counts = append(counts, len(polled.Messages))
			next += uint64(len(polled.Messages))
		}
		require.Equal(f, []int{2, 1, 1, 1}, counts)
		require.Empty(f, f.read(5))
	})
}

// The server refuses a limited poll after an I/O error, and returns nothing for a plain one.
func TestIOErrorOfALimitedPollIsAFailedRead(t *testing.T) {
	f, server := fake(t, iggytest.V010)
	f.send("a", "b")
	server.Inject(standintest.Fault{Code: wiretest.PollMessages, Kind: standintest.Refuse, Status: 58, Times: 2})
	require.Len(t, f.read(0), 2, "a passing refusal costs no message")

	server.Inject(standintest.Fault{Code: wiretest.PollMessages, Kind: standintest.Refuse, Status: 58, Times: 2})
	server.Inject(standintest.Fault{Code: wiretest.PollMessages, Kind: standintest.FailedDiskRead, Times: -1})
	_, err := f.Poll(t.Context(), topic, 0, iggcon.OffsetPollingStrategy(0), 100)
	require.ErrorIs(t, err, driver.ErrFailedRead)
}

func TestSendIsNotReadBack(t *testing.T) {
	for _, v := range builds {
		t.Run(string(v), func(t *testing.T) {
			f, server := fake(t, v)
			f.restart()
			polls := server.Inject(standintest.Fault{Code: wiretest.PollMessages, Kind: standintest.FailedDiskRead, Times: -1})
			f.send("a")
			require.Zero(t, polls.Hits())
		})
	}
}
