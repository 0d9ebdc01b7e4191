package logstart

import (
	"encoding/json"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

var epoch = time.Unix(1e9, 0)

func TestWhichNodesHoldADeletionBack(t *testing.T) {
	down, lacking, earlier := []Replica{{}}, []Replica{{Known: true}}, []Replica{{Known: true, Stored: true, Offset: 9}}
	var p Pin
	p.Raise(20)
	require.ErrorIs(t, p.Begin(0, down, epoch), ErrUnpinned)
	require.NoError(t, p.Begin(0, earlier, epoch))
	require.NoError(t, p.CheckNodes(down), "it has shown a pin")
	require.ErrorIs(t, p.CheckNodes(lacking), ErrUnpinned, "it has lost that")
	p.Lower(9)
	require.ErrorIs(t, p.CheckNodes(down), ErrUnpinned)
	require.ErrorIs(t, p.CheckNodes(earlier), ErrUnpinned, "its pin is too high now")
}

func TestOneRequestAtATime(t *testing.T) {
	var p Pin
	require.NoError(t, p.Begin(5, nil, epoch))
	require.ErrorIs(t, p.Begin(5, nil, epoch.Add(RequestLifetime-time.Second)), ErrUnanswered)
	require.ErrorIs(t, p.Begin(3, nil, epoch), ErrUnanswered, "a node that lags shows an earlier start")
	require.NoError(t, p.Begin(7, nil, epoch))
	p.Withdraw()
	require.NoError(t, p.Begin(7, nil, epoch))
	p.Block()
	require.ErrorIs(t, p.Begin(7, nil, epoch), ErrBlocked)
	require.NoError(t, p.Begin(7, nil, epoch.Add(RequestLifetime)))
}

func logAt(start, end int64, now time.Time) Facts {
	f := Facts{Now: now, End: end, EndAt: now}
	f.Observe(message.Position(start), FirstMessage{}, now)
	f.Number(message.Mark{Position: f.Start, Offset: start})
	return f
}

func TestWhatExplainsMissingRecords(t *testing.T) {
	for name, c := range map[string]struct {
		audit Audit
		facts func(*Facts)
		lost  Missing
	}{
		"nothing":              {Audit{Begun: true}, func(f *Facts) { f.Needed = 9 }, Missing{9, 10}},
		"a request":            {Audit{Begun: true}, func(f *Facts) { f.Needed = 10 }, Missing{}},
		"the pin":              {Audit{Begun: true}, func(f *Facts) { f.Pin.Recover(9, 10) }, Missing{}},
		"an unknown past":      {Audit{}, func(*Facts) {}, Missing{}},
		"a past with a pin":    {Audit{}, func(f *Facts) { f.Pin.Raise(0) }, Missing{0, 10}},
		"the size limit":       {Audit{Begun: true, Limits: Limits{Bytes: 100}}, func(f *Facts) { f.Bytes = 100 }, Missing{}},
		"a distant size limit": {Audit{Begun: true, Limits: Limits{Bytes: 100}}, func(f *Facts) { f.Bytes = 99 }, Missing{0, 10}},
	} {
		f := logAt(10, 20, epoch)
		c.facts(&f)
		require.Equal(t, c.lost, c.audit.Judge(f), name)
	}
}

func TestWhenMissingRecordsAreRestored(t *testing.T) {
	m := Missing{From: 20, To: 40}
	require.True(t, m.Restored(20, 0))
	require.True(t, m.Restored(30, 30), "the others were deleted on request")
	require.False(t, m.Restored(30, 29))
	require.False(t, m.Restored(40, 50), "none has come back")
}

func TestSkippedOffsetsAreNoLoss(t *testing.T) {
	a := Audit{Begun: true}
	empty, resumed := logAt(5, 5, epoch), logAt(1000, 1001, epoch)
	empty.Sparse, resumed.Sparse = true, true
	resumed.Pin.Raise(5)
	a.AccountFor(empty)
	require.Zero(t, a.Judge(resumed))
}

func TestRaisedLimitsCountAfterTheNextPoll(t *testing.T) {
	a, later := Audit{Begun: true}, epoch.Add(time.Hour)
	a.Configure(Limits{Ms: 1}, epoch)
	a.Configure(Limits{}, epoch)
	a.AccountFor(logAt(0, 20, epoch))
	require.True(t, a.Outdated(later))
	require.Zero(t, a.Judge(logAt(5, 20, later)))
	a.AccountFor(logAt(5, 20, later))
	require.True(t, a.Judge(logAt(6, 20, later)).Any())
}

// Expiry is never a loss, and the deletion of a record that is well within the retention time always is one.
func TestExpiryUnderIrregularTraffic(t *testing.T) {
	const retention, step = 8 * time.Hour, 5 * time.Minute
	for seed := range uint64(20) {
		random, start := rand.New(rand.NewPCG(seed, 0)), int64(0)
		var (
			a        Audit
			appended []time.Time
		)
		a.Configure(Limits{Ms: retention.Milliseconds()}, epoch)
		a.AccountFor(logAt(0, 0, epoch))
		for now := epoch; now.Before(epoch.Add(5 * retention)); now = now.Add(step) {
			if random.Uint64N(1+seed*seed/4) == 0 {
				appended = append(appended, now)
			}
			end := int64(len(appended))
			for start < end && now.Sub(appended[start]) >= retention && random.IntN(3) > 0 {
				start++
			}
			a.AccountFor(logAt(start, end, now))
			require.LessOrEqual(t, len(a.Witnesses), maxWitnesses+2)
			for last := start; last < end; last++ {
				lost, age := a.Judge(logAt(last+1, end, now)).Any(), now.Sub(appended[last])
				require.False(t, lost && age >= retention, "seed %d: a false alarm", seed)
				require.False(t, !lost && age < retention-retention/maxWitnesses-2*step, "seed %d: no alarm at the age %v", seed, age)
			}
		}
	}
}

func TestAuditFixture(t *testing.T) {
	const stored = `{"begun":true,"position":1,"offset":2,"limits":{"ms":3,"bytes":4},"witnesses":[{"o":5,"t":6}]}`
	var a Audit
	require.NoError(t, json.Unmarshal([]byte(stored), &a))
	require.Equal(t, Audit{Begun: true, Position: 1, Offset: 2, Limits: Limits{3, 4}, Witnesses: []Witness{{5, 6}}}, a)
}
