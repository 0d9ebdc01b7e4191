package group

import (
	"fmt"
	"math"
	"slices"
	"time"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/internal/codec"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// The saved state of a group, version 1. Numbers are unsigned varints, strings and bytes are
// preceded by their length:
//
//	version      1 byte, 1
//	phase        1 byte: 0 empty, 1 preparing, 2 completing, 3 stable
//	generation
//	empty since  ms since 1970; 0: never
//	protocol type, protocol, leader
//	members      a count, then for each member, sorted by member id:
//	  member id
//	  instance id   0, or 1 and the instance id
//	  client id, client host
//	  session timeout, rebalance timeout   ms
//	  protocols     a count, then for each protocol: name, metadata
//	  assignment
//
// Members that never completed a join are omitted, because no other member depends on them.
// Deadlines and waiting requests are not saved.
const snapshotVersion = 1

// phases maps the saved phase byte to the group's state.
var phases = [...]coordinator.State{coordinator.Empty, preparing, completing, stable}

// Snapshot returns the state to save.
func (g *Group) Snapshot() []byte {
	members := g.members
	// Omit the members that have never completed a join. Only they have a firstJoinDeadline.
	if slices.ContainsFunc(members, func(m *member) bool { return !m.firstJoinDeadline.IsZero() }) {
		members = slices.DeleteFunc(slices.Clone(members), func(m *member) bool { return !m.firstJoinDeadline.IsZero() })
	}
	phase, protocol, leader := g.phase, g.protocol, ""
	if len(members) == 0 {
		phase, protocol = coordinator.Empty, ""
	}
	if g.leader != nil && g.leader.firstJoinDeadline.IsZero() {
		leader = g.leader.id
	}
	b := make([]byte, 0, stateBytes+g.bytes)
	b = append(b, snapshotVersion, byte(slices.Index(phases[:], phase)))
	b = codec.AppendNumber(b, g.generation)
	b = codec.AppendNumber(b, max(0, g.emptySince))
	b = codec.AppendString(b, g.protocolType)
	b = codec.AppendString(b, protocol)
	b = codec.AppendString(b, leader)
	b = codec.AppendNumber(b, len(members))
	for _, m := range members {
		b = m.snapshot(b)
	}
	return b
}

func (m *member) snapshot(b []byte) []byte {
	b = codec.AppendString(b, m.id)
	if m.instance == nil {
		b = append(b, 0)
	} else {
		b = codec.AppendString(append(b, 1), *m.instance)
	}
	b = codec.AppendString(b, m.clientID)
	b = codec.AppendString(b, m.clientHost)
	b = codec.AppendNumber(b, m.sessionTimeout.Milliseconds())
	b = codec.AppendNumber(b, m.rebalanceTimeout.Milliseconds())
	return codec.AppendString(codec.AppendProtocols(b, m.protocols), m.assignment)
}

// Restore returns the persistent group stored in a snapshot. The snapshot is empty for a group
// that has only offsets. Session timeouts and rebalance deadlines restart, so each member has
// a full session timeout to reconnect. An invalid snapshot is an error.
func Restore(id string, cfg *coordinator.Config, state []byte, now time.Time) (*Group, error) {
	g := NewPersistent(id, cfg)
	g.existsWhenEmpty = true
	if len(state) == 0 {
		return g, nil
	}
	// The first byte is the version. This package reads only version 1, a classic group. Version 2,
	// a consumer group, is rejected as invalid below. For any higher version, Check returns
	// format.ErrNewer, so that the caller does not discard the snapshot as corrupt.
	upToVersion2 := format.GroupSnapshot
	upToVersion2.Latest = 2
	if err := upToVersion2.Check(state); err != nil {
		return nil, err
	}
	if state[0] != snapshotVersion {
		return nil, fmt.Errorf("%w: version %d", codec.ErrSnapshot, state[0])
	}
	r := codec.NewReader(state[1:])
	g.restore(r, now)
	if r.End(); r.Err() != nil { // End records an error if any bytes remain
		return nil, r.Err()
	}
	return g, nil
}

// restore reads the fields that follow the version byte. Errors are recorded in r: r.Require
// records one, with the given message, if its condition is false.
func (g *Group) restore(r *codec.Reader, now time.Time) {
	phase := r.Number(math.MaxInt8) // the argument is the highest accepted value
	g.generation = r.Int32()
	emptySince := instant(r.Number(math.MaxInt64 / int64(time.Millisecond)))
	g.protocolType = r.Text()
	protocol, leader := r.Text(), r.Text()

	r.Each(func() { // reads the number of members, and calls the function for each
		m, n := readMember(r), len(g.members)
		r.Require((n == 0 || g.members[n-1].id < m.id) && g.memberByInstance(m.instance) == nil, "members are out of order or share an instance id")
		g.restartSession(m, now)
		g.insert(m)
	})
	if r.Err() != nil {
		return
	}
	if int(phase) >= len(phases) || (phase == 0) != (len(g.members) == 0) {
		r.Require(false, fmt.Sprintf("phase %d with %d members", phase, len(g.members)))
		return
	}
	if phase == 0 {
		g.emptySince = emptySince
		return
	}
	g.resume(r, phases[phase], protocol, leader, now)
}

// resume restores the phase of a group that has members.
func (g *Group) resume(r *codec.Reader, phase coordinator.State, protocol, leader string, now time.Time) {
	if g.leader = g.find(leader); g.leader == nil {
		g.leader = g.members[0]
	}
	// Every member must support the selected protocol, except during the join phase, when members
	// may have rejoined without it. protocolSupport counts the members that support each protocol.
	protocolSupported := phase == preparing || g.protocolSupport[protocol] == len(g.members)
	if g.protocolType == "" || g.generation == 0 || !protocolSupported || !g.hasCommonProtocol(g.members[0].protocols, g.members[0]) {
		r.Require(false, "members have no common protocol or generation")
		return
	}
	g.selectProtocol(protocol)
	g.phase, g.firstRebalance = phase, false
	// Restart the deadline of the phase. If a rebalance was in progress, the history shows the
	// restart as its reason.
	switch phase {
	case preparing:
		g.rebalanceStart, g.joinDeadline, g.reason = now, now.Add(g.longestRebalanceTimeout()), restored
	case completing:
		g.syncDeadline = now.Add(g.longestRebalanceTimeout())
	default: // stable: all members count as synced, so only their session timeouts apply
		for _, m := range g.members {
			m.synced = true
		}
	}
}

func readMember(r *codec.Reader) *member {
	m := &member{id: r.Text()}
	if r.Number(1) == 1 { // a flag, 0 or 1: an instance ID follows
		m.instance = new(r.Text())
	}
	m.clientID, m.clientHost = string(r.Bytes()), string(r.Bytes())
	m.sessionTimeout, m.rebalanceTimeout = r.Millis(), r.Millis()
	m.protocols, m.assignment = r.Protocols(), append([]byte(nil), r.Bytes()...)
	return m
}
