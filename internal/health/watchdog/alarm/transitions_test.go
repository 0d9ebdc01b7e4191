package alarm

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestExcuseEndsWithAFailureAfterItsOutage(t *testing.T) {
	const end = origin + Interval
	var e excuse
	e.outageSeen(origin)
	e.advance(end)
	require.Equal(t, outageOngoing, e.state, "the host has not looked again")
	e.advance(end + 1)
	require.Equal(t, outageOver, e.state)
	e.callFailed(end)
	require.Equal(t, outageOver, e.state, "the call began during the outage")
	e.callFailed(end + 1)
	require.Equal(t, noExcuse, e.state)
	require.False(t, e.covers(origin))
}

func TestLagEndsWithAFailureAfterTheBackendHasCaughtUp(t *testing.T) {
	var l lag
	l.probeWasSlow(origin)
	l.advance(origin + Quiet)
	l.callFailed()
	require.Equal(t, lagging, l.state)
	l.advance(origin + Quiet + 1)
	require.Equal(t, caughtUp, l.state)
	l.callFailed()
	require.Equal(t, noLag, l.state)
}

func TestTransitionsOfEvidence(t *testing.T) {
	for _, c := range []struct{ from, afterPassedProbe, afterLaterCall evidence }{
		{failing, passing, failing},
		{rejecting, passing, rejecting},
		{passing, passing, missingCause},
		{missingCause, missingCause, missingCause},
		{untestable, untestable, untestable},
	} {
		after := func(event func(*evidence)) evidence {
			e := c.from
			event(&e)
			return e
		}
		require.Equal(t, c.afterPassedProbe, after((*evidence).probePassed))
		require.Equal(t, c.afterLaterCall, after(func(e *evidence) { e.callFailed(DryRun, true) }))
		require.Equal(t, c.from, after(func(e *evidence) { e.callFailed(DryRun, false) }), "the call began before the probe ended")
		require.Equal(t, failing, after(func(e *evidence) { e.callFailed(Passive, false) }))
	}
}
