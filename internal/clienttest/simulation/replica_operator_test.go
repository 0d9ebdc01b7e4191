//go:build synctests

package simulation

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// This file has what an operator does on the replica, and the rules on what the replica must leave as it is.

const (
	// local is the name of whatever the operator creates on the replica.
	local = "local"
	// localValue is a quota, a size, and a retention in milliseconds that is longer than any on the source.
	localValue = 2_000_000_000
)

// isLocal reports whether the operator has made a setting.
func isLocal(s setting) bool {
	return s.kind != configKind && strings.HasPrefix(s.name, local) || s.value == fmt.Sprint(localValue) || strings.Contains(s.value, "2e+09")
}

// makeLocal creates something on the replica, which must stay until the operator removes it.
func (s *replicaScene) makeLocal() *replicaOutage {
	r, places := s.replica, s.replica.history.places()
	if !r.writable() || !s.settled || len(places) == 0 {
		return nil
	}
	p, before := pick(s.random, places...), r.settings.sorted()
	changes := []func(){
		func() {
			r.createACLs(security.ACL{
				Type: kmsg.ACLResourceTypeGroup, Name: local + "-group", Pattern: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:alice", Host: "*",
				Operation: kmsg.ACLOperationRead, Permission: pick(s.random, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny),
			})
		},
		func() { r.setQuota(local, localValue, false) },
		func() { r.setUser(local, local, false) },
		func() { r.setConfig(groupConfigKind, local+"/consumer.session.timeout.ms", 50_000, false) },
		func() { r.setConfig(configKind, p.topic+"/retention.ms", localValue, false) },
	}
	if s.inside { // the target of a separate run may have topics and groups of its own
		changes = append(changes, func() { r.commit(local, p, r.history.of(p).now.End) }, func() {
			if !slices.ContainsFunc(before, func(s setting) bool { return s.kind == topicKind && s.name == local }) {
				r.createTopic(replicaTopic{name: local, partitions: 1})
			}
		})
	}
	pick(s.random, changes...)()
	r.observe()
	made, id, boots := slices.DeleteFunc(r.settings.sorted(), func(s setting) bool { return !isLocal(s) || slices.Contains(before, s) }), r.history.of(p).now.id, r.losses
	return &replicaOutage{subject: fmt.Sprint("the operator's ", made), blocks: noPlace, sparesCommits: true, heal: func() {
		for _, what := range made {
			if r.losses == boots && r.history.of(p).now.id == id && r.settings.since[what].IsZero() {
				s.t.Fatalf("undone: the replica no longer has the operator's %v", what)
			}
		}
	}}
}

// spoilCopy deletes or changes something that the replica has copied. It has to repair that, or to report it.
func (s *replicaScene) spoilCopy() *replicaOutage {
	r := s.replica
	copies := slices.DeleteFunc(r.settings.sorted(), func(c setting) bool {
		// Without its DENY, an ALLOW would let the intruder in.
		return isLocal(c) || c.kind == topicKind || c.acl.Permission == kmsg.ACLPermissionTypeDeny || strings.HasPrefix(c.name, local) || strings.HasSuffix(c.name, "retention.ms")
	})
	if !r.writable() || !s.settled || len(copies) == 0 {
		return nil
	}
	switch what := pick(s.random, copies...); {
	case what.kind == quotaKind && s.random.IntN(2) == 0:
		r.setQuota(what.name, localValue, false)
	case what.kind == configKind && s.random.IntN(2) == 0:
		r.setConfig(configKind, what.name, localValue, false)
	default:
		r.remove(what)
	}
	r.observe()
	return &replicaOutage{subject: "a copy", heal: func() {}, until: time.Now(), blocks: noPlace}
}

// removeLocal cleans up after the operator. The replica must have named each such setting.
func (s *replicaScene) removeLocal() {
	for _, what := range s.replica.settings.sorted() {
		if isLocal(what) {
			s.replica.remove(what)
		}
	}
}

// rollbackWatch is what a replica had when its source came back without some of its records.
type rollbackWatch struct {
	access  []setting
	commits map[place]map[string]int64
}

func (s *replicaSide) access() []setting {
	return slices.DeleteFunc(s.settings.sorted(), func(s setting) bool { return !s.isAccess() })
}

// watchForRollback is called when the source is back, and before the replica can reach it. Other faults can hide the loss.
func (s *replicaScene) watchForRollback(alone bool) {
	s.replica.observe()
	if !alone || !s.inside || !s.replica.up() {
		return
	}
	w, lost := &rollbackWatch{access: s.replica.access(), commits: map[place]map[string]int64{}}, false
	for _, p := range s.replica.history.places() {
		source, replica := s.source.history.of(p), s.replica.history.of(p).now
		lost = lost || source.created.Before(s.roundBegan) && source.exists(time.Now()) && source.now.End < replica.End
		w.commits[p] = replica.commits
	}
	if lost {
		s.rollback = w
	}
}

func (s *replicaScene) requireNoRollback() {
	if s.rollback == nil {
		return
	}
	require.Equal(s.t, s.rollback.access, s.replica.access(), "rolled back: the replica's access has changed after a lost tail")
	for p, commits := range s.rollback.commits {
		for group, offset := range commits {
			if now, exists := s.replica.history.of(p).now.commits[group]; !exists || now < offset {
				s.t.Fatalf("rolled back: the commit %d of %s in %v has moved back after a lost tail", offset, group, p)
			}
		}
	}
}
