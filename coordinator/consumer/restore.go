package consumer

import (
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/group"
)

var errSnapshot = errors.New("invalid group snapshot")

// Restore returns the kept group of a snapshot of either protocol; see
// [group.Restore].
func Restore(id string, env *Env, snapshot []byte, now time.Time) (*Group, error) {
	g := &Group{id: id, env: env}
	if len(snapshot) == 0 || snapshot[0] != snapshotVersion {
		var err error
		if g.classic, err = group.Restore(id, env.Config, snapshot, now); err != nil {
			return nil, err
		}
		return g, nil
	}
	r := &snapshotReader{rest: snapshot[1:]}
	g.consumer = g.newState()
	g.consumer.restore(r, now)
	r.require(len(r.rest) == 0, "trailing bytes")
	if r.err != nil {
		return nil, r.err
	}
	return g, nil
}

func (s *state) restore(r *snapshotReader, now time.Time) {
	s.epoch, s.assignmentEpoch = r.int32(), r.int32()
	r.require(s.epoch > 0 && s.assignmentEpoch > 0, "a group epoch is 0")
	if since := r.number(math.MaxInt64 / int64(time.Millisecond)); since > 0 {
		s.since = time.UnixMilli(since)
	}
	s.protocol = r.string()

	var subscriptions []*subscription
	for n := r.count(); n > 0 && r.err == nil; n-- {
		subscriptions = append(subscriptions, s.subscribe(nil, r.strings(), r.string(), r.strings()))
	}
	for n := r.count(); n > 0 && r.err == nil; n-- {
		s.restoreMember(r, subscriptions, now)
	}
	r.require(s.Idle() != s.since.IsZero(), "members do not fit the time since the group is empty")
	r.require(s.Idle() || s.classicMembers < len(s.members), "all members are classic")
	for _, m := range s.members {
		if m.protocols != nil {
			_, ok := s.commonProtocol(m.protocols.list, nil)
			r.require(ok, "classic members have no common protocol")
		}
	}
	for n := r.count(); n > 0 && r.err == nil; n-- {
		s.restoreTopic(r)
	}
}

func (s *state) restoreMember(r *snapshotReader, subscriptions []*subscription, now time.Time) {
	m := &member{profile: profile{
		id: r.string(), instance: r.string(), rack: r.string(), clientID: r.string(), clientHost: r.string(), assignor: r.string(),
		session: time.Duration(r.int32()) * time.Millisecond, rebalance: time.Duration(r.int32()) * time.Millisecond,
	}}
	index := r.number(int64(len(subscriptions) - 1))
	m.epoch, m.previous = int32(r.number(math.MaxInt32+epochOffset)-epochOffset), r.int32()
	m.progress = progress(r.number(int64(unreleased)))
	var list []coordinator.Protocol
	for n := r.count(); n > 0 && r.err == nil; n-- {
		list = append(list, coordinator.Protocol{Name: r.string(), Metadata: append([]byte(nil), r.bytes()...)})
	}
	if list != nil {
		md, ok := readMetadata(list[0].Metadata)
		r.require(ok, "a classic member's subscription is malformed")
		m.protocols = &protocols{list: list, version: md.version}
	}
	r.require(s.Idle() || s.members[len(s.members)-1].id < m.id, "members are out of order")
	r.require(s.byInstance[m.instance] == nil, "members share an instance ID")
	if r.err != nil {
		return
	}
	m.subscription = subscriptions[index]
	known := s.subscriptions[m.subscription.key]
	if r.require(known == nil || known == m.subscription, "a subscription is listed twice"); r.err != nil {
		return
	}
	s.enlist(m)
	s.refresh(m, now)
	if m.progress == revoking {
		s.await(m, now)
	}
	if s.isReconciled(m) {
		s.reconciled++
	}
}

func (s *state) restoreTopic(r *snapshotReader) {
	name := r.string()
	id, err := uuid.FromBytes(r.bytes())
	count, slots := r.int32(), r.count()
	r.require(err == nil && s.byID[id] == nil && int(count) <= slots, "a topic's ID or partition count is invalid")
	r.require(count == 0 || s.byName[name] == nil, "two topics share a name")
	t := &topic{name: name, id: id, count: count}
	r.require(len(s.topics) == 0 || compareTopics(s.topics[len(s.topics)-1], t) < 0, "topics are out of order")
	if r.err != nil {
		return
	}
	t.slots = make([]slot, slots)
	s.topics, s.byID[id] = append(s.topics, t), t
	s.bytes += topicSize(name, slots)
	if count > 0 {
		s.byName[name] = t
	}
	for i := range t.slots {
		p := partition{t, int32(i)}
		if target := r.number(int64(len(s.members))); target > 0 {
			m := s.members[target-1]
			r.require(m.subscription.has(name), "a member's target is not in its subscription")
			m.addTarget(p)
		}
		if holder := r.number(int64(len(s.members))); holder > 0 {
			n := r.number(2*math.MaxInt32 + 1)
			s.members[holder-1].hold(p, int32(n/2))
			p.slot().revoking = n%2 == 1
		}
	}
}

// snapshotReader returns zero values after its first error.
type snapshotReader struct {
	rest []byte
	err  error
}

func (r *snapshotReader) require(ok bool, problem string) {
	if !ok && r.err == nil {
		r.rest, r.err = nil, fmt.Errorf("%w: %s", errSnapshot, problem)
	}
}

// number reads a number from 0 to limit.
func (r *snapshotReader) number(limit int64) int64 {
	v, n := binary.Uvarint(r.rest)
	if r.require(n > 0 && v <= math.MaxInt64 && int64(v) <= limit, "truncated or oversized number"); r.err != nil {
		return 0
	}
	r.rest = r.rest[n:]
	return int64(v)
}

func (r *snapshotReader) int32() int32 { return int32(r.number(math.MaxInt32)) }

// count reads the length of a list or string, which the remaining bytes must cover.
func (r *snapshotReader) count() int {
	n := int(r.int32())
	if r.require(n <= len(r.rest), "unexpected end of data"); r.err != nil {
		return 0
	}
	return n
}

// bytes returns a part of the snapshot, not a copy.
func (r *snapshotReader) bytes() []byte {
	n := r.count()
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

func (r *snapshotReader) string() string {
	b := r.bytes()
	r.require(len(b) <= maxString, "a string is too long")
	return string(b)
}

func (r *snapshotReader) strings() (list []string) {
	for n := r.count(); n > 0 && r.err == nil; n-- {
		list = append(list, r.string())
	}
	return list
}
