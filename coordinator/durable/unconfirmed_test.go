package durable_test

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/coordinatortest"
	"github.com/iggykafka/gateway/coordinator/durable"
)

// doubtfulLedger does not know whether the previous run saved its groups.
type doubtfulLedger struct{ *coordinatortest.Ledger }

func (doubtfulLedger) Handover() (coordinator.Handover, bool) {
	return coordinator.Handover{Time: time.Now(), ThisRun: true}, true
}

// staticMember is a member of the group "g".
type staticMember struct {
	instance, id string
	epoch        int32
}

// staticProtocol sends a static member's join if its epoch is 0, and otherwise its heartbeat.
type staticProtocol func(*testing.T, *durable.Coordinator, *staticMember) coordinator.Code

var staticProtocols = map[string]staticProtocol{
	"classic": func(t *testing.T, c *durable.Coordinator, m *staticMember) coordinator.Code {
		if m.epoch > 0 {
			return c.Heartbeat(t.Context(), coordinator.HeartbeatRequest{Group: "g", InstanceID: &m.instance, MemberID: m.id, Generation: m.epoch})
		}
		joined := c.Join(t.Context(), coordinator.JoinRequest{
			Group: "g", InstanceID: &m.instance, SessionTimeout: time.Minute, RebalanceTimeout: time.Minute,
			ProtocolType: "consumer", Protocols: []coordinator.Protocol{{Name: "range"}},
		})
		m.id, m.epoch = joined.MemberID, joined.Generation
		return c.Sync(t.Context(), coordinator.SyncRequest{Group: "g", InstanceID: &m.instance, MemberID: m.id, Generation: m.epoch}).Code
	},
	"consumer": func(t *testing.T, c *durable.Coordinator, m *staticMember) coordinator.Code {
		r := consumerRequest(m.id, m.epoch, 2)
		r.InstanceID = &m.instance
		result := c.ConsumerHeartbeat(t.Context(), r)
		m.epoch = result.Epoch
		return result.Code
	},
	"streams": func(t *testing.T, c *durable.Coordinator, m *staticMember) coordinator.Code {
		r := streamsRequest(m.id, m.epoch)
		r.InstanceID = &m.instance
		result := c.StreamsHeartbeat(t.Context(), r)
		m.epoch = result.Epoch
		return result.Code
	},
}

// saveMember returns a ledger that has saved a group with one member.
func saveMember(t *testing.T, send staticProtocol) (*coordinatortest.Ledger, *staticMember) {
	ledger, m := &coordinatortest.Ledger{}, &staticMember{instance: "static", id: "saved"}
	c := startOn(t, ledger)
	require.Equal(t, coordinator.None, send(t, c, m))
	require.NoError(t, c.Stop(t.Context()))
	return ledger, m
}

func forEachStaticProtocol(t *testing.T, test func(*testing.T, staticProtocol)) {
	for name, send := range staticProtocols {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { test(t, send) })
		})
	}
}

func TestUnknownMemberRemovesUnconfirmedMembers(t *testing.T) {
	forEachStaticProtocol(t, func(t *testing.T, send staticProtocol) {
		ledger, _ := saveMember(t, send)
		c := startOn(t, doubtfulLedger{ledger})
		var reported []string
		c.OnUnknownMember(func(group string) { reported = append(reported, group) })
		require.Equal(t, 1, c.CountMembers("g"))

		running := &staticMember{instance: "static", id: "running", epoch: 7}
		require.Equal(t, coordinator.UnknownMemberID, send(t, c, running))
		require.Equal(t, []string{"g"}, reported)
		require.Zero(t, c.CountMembers("g"))
		running.epoch = 0
		require.Equal(t, coordinator.None, send(t, c, running))
	})
}

func TestConfirmedMemberFencesAnUnknownOne(t *testing.T) {
	forEachStaticProtocol(t, func(t *testing.T, send staticProtocol) {
		ledger, saved := saveMember(t, send)
		c := startOn(t, doubtfulLedger{ledger})
		require.Equal(t, coordinator.None, send(t, c, saved))
		require.Equal(t, coordinator.FencedInstanceID, send(t, c, &staticMember{instance: "static", id: "zombie", epoch: 7}))
		require.Equal(t, coordinator.None, send(t, c, saved))
	})
}

func TestMemberOfATrustedGroupFencesAnUnknownOne(t *testing.T) {
	forEachStaticProtocol(t, func(t *testing.T, send staticProtocol) {
		ledger, saved := saveMember(t, send)
		c := startOn(t, ledger)
		require.Equal(t, coordinator.FencedInstanceID, send(t, c, &staticMember{instance: "static", id: "zombie", epoch: 7}))
		require.Equal(t, coordinator.None, send(t, c, saved))
	})
}

func TestNewMemberNeitherRemovesNorConfirmsTheSavedOnes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		send := staticProtocols["consumer"]
		ledger, _ := saveMember(t, send)
		c := startOn(t, doubtfulLedger{ledger})
		newcomer := &staticMember{instance: "other", id: "new"}
		for range 2 {
			require.Equal(t, coordinator.None, send(t, c, newcomer))
		}
		require.Equal(t, 2, c.CountMembers("g"))

		commit := coordinator.HeartbeatRequest{Group: "g", MemberID: "running", Generation: 7}
		require.Equal(t, coordinator.UnknownMemberID, c.CheckCommit(t.Context(), commit))
		require.Equal(t, 1, c.CountMembers("g"))
		require.Equal(t, coordinator.None, send(t, c, newcomer))
	})
}

func TestMemberThatKeptItsIDIsReportedAsUnknown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		send := staticProtocols["consumer"]
		ledger, m := saveMember(t, send)
		c := startOn(t, doubtfulLedger{ledger})
		reports := 0
		c.OnUnknownMember(func(string) { reports++ })
		m.epoch += 100 // it has had this epoch from another coordinator
		require.Equal(t, coordinator.FencedMemberEpoch, send(t, c, m))
		require.Equal(t, 1, reports)
	})
}
