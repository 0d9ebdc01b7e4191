//go:build synctests

package simulation

import (
	"flag"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

var faultPattern = flag.String("faults", "", "a regular expression for the names of the faults that TestHealth, TestReplica or TestRewrite injects (default: all)")

// replicaOutage is a fault that has struck, and what it may keep from being copied until it heals.
type replicaOutage struct {
	// subject is what the fault has hit.
	subject string
	heal    func()
	until   time.Time
	blocks  func(place) bool
	// sparesCommits says that the commits of the other topics must still be copied.
	sparesCommits bool
	// needsSource delays the healing while the source is down.
	needsSource bool
}

func allPlaces(place) bool { return true }
func noPlace(place) bool   { return false }

func placesOf(topic string) func(place) bool { return func(p place) bool { return p.topic == topic } }

// replicaFaults return nil if they cannot strike now. They run while a request of migrate is held.
var replicaFaults = []struct {
	name   string
	inject func(*replicaScene) *replicaOutage
}{
	{"the source loses its tail", (*replicaScene).loseTail},
	{"the source loses its first files", (*replicaScene).loseFirstFiles},
	{"the source is killed", func(s *replicaScene) *replicaOutage { return s.stop(s.source, s.source.Kill) }},
	{"the replica loses power", (*replicaScene).powerOffReplica},
	{"the replica loses its tail", (*replicaScene).restoreReplica},
	{"the replica is killed", func(s *replicaScene) *replicaOutage { return s.stop(s.replica, s.replica.Kill) }},
	{"the run is killed", (*replicaScene).killService},
	{"a link is cut", (*replicaScene).cutLink},
	{"a large batch takes a slow link", (*replicaScene).sendLargeBatch},
	{"a source partition is offline", func(s *replicaScene) *replicaOutage { return s.takeOffline(s.source) }},
	{"a replica partition is offline", func(s *replicaScene) *replicaOutage { return s.takeOffline(s.replica) }},
	{"an ACL denies a topic", (*replicaScene).denyTopic},
	{"an ACL denies a group", (*replicaScene).denyGroup},
	{"a topic is recreated", (*replicaScene).recreateTopic},
	{"a topic gets a partition", (*replicaScene).growTopic},
	{"tombstones expire while the run is down", (*replicaScene).expireTombstones},
	{"the source is restored from a backup", (*replicaScene).restoreSource},
	{"the source is killed between two writes", func(s *replicaScene) *replicaOutage { return s.killAtWrite(s.source) }},
	{"the replica is killed between two writes", func(s *replicaScene) *replicaOutage { return s.killAtWrite(s.replica) }},
	{"the source's disk is full", func(s *replicaScene) *replicaOutage { return s.fillDisk(s.source) }},
	{"the replica's disk is full", func(s *replicaScene) *replicaOutage { return s.fillDisk(s.replica) }},
	{"the operator creates something on the replica", (*replicaScene).makeLocal},
	{"the operator changes a copy on the replica", (*replicaScene).spoilCopy},
}

// strike injects a fault at a random request of migrate, and so in any phase of a run or command.
func (s *replicaScene) strike(lasts time.Duration) {
	trap := &requestTrap{reached: make(chan string, 1), resume: make(chan struct{})}
	trap.countdown.Store(1 + s.random.Int64N(100))
	s.trap.Store(trap)
	s.rollback, s.resume = nil, sync.OnceFunc(func() { close(trap.resume) })
	defer s.resume()
	defer s.trap.Store(nil)
	phase := "between requests"
	select {
	case phase = <-trap.reached:
	case <-time.After(2 * time.Second):
	}
	s.source.observe()
	s.replica.observe()
	selected := regexp.MustCompile(*faultPattern)
	for _, i := range s.random.Perm(len(replicaFaults)) {
		if f := replicaFaults[i]; selected.MatchString(f.name) {
			if o := f.inject(s); o != nil {
				if o.until.IsZero() {
					o.until = time.Now().Add(lasts)
				}
				s.active, s.struck = append(s.active, o), s.struck+1
				s.log.Infof("%s: %s (%s), %s, for %v", struck, f.name, o.subject, phase, time.Until(o.until).Round(time.Second))
				return
			}
		}
	}
}

// heal ends the outages that are due.
func (s *replicaScene) heal(due func(*replicaOutage) bool) {
	s.active = slices.DeleteFunc(s.active, func(o *replicaOutage) bool {
		if !due(o) || o.needsSource && !s.source.writable() {
			return false
		}
		s.log.Info("healing: ", o.subject)
		o.heal()
		return true
	})
}

func (s *replicaScene) suffers(subject string) bool {
	return slices.ContainsFunc(s.active, func(o *replicaOutage) bool { return o.subject == subject })
}

func (s *replicaScene) stop(side *replicaSide, crash func()) *replicaOutage {
	if !side.up() {
		return nil
	}
	crash()
	return &replicaOutage{subject: side.name, heal: func() { s.boot(side) }, blocks: allPlaces}
}

// killAtWrite lets the run go on, and kills a side before a random write to its files.
func (s *replicaScene) killAtWrite(side *replicaSide) *replicaOutage {
	if side.Config.Storage.Backend != "embedded" {
		return nil
	}
	return s.stop(side, func() {
		s.resume()
		side.BeforeWrite(1+s.random.Int64N(30), 3*time.Second, side.Kill)
		side.unseen = true
	})
}

func (s *replicaScene) fillDisk(side *replicaSide) *replicaOutage {
	if !side.writable() || side.Config.Storage.Backend != "embedded" {
		return nil
	}
	free := side.FillDisk()
	side.fullUntil = time.Now().Add(time.Hour)
	return &replicaOutage{subject: "the disk of the " + side.name, blocks: func(place) bool { return side == s.replica }, heal: func() {
		free()
		side.fullUntil = time.Now().Add(diskCheckTime)
	}}
}

// diskCheckTime is above the time in which a store notices a change of its free space.
const diskCheckTime = 6 * time.Second

// powerOff calls restarted with the state of each partition before the failure, while migrate is still cut off.
// The crash is a power failure, unless it is given.
func (s *replicaScene) powerOff(side *replicaSide, crash func(), restarted func(p place, old, now logState)) *replicaOutage {
	if crash == nil {
		crash = func() { side.PowerOff(s.random, pick(s.random, 0, 0, 50)) }
	}
	o, alone := s.stop(side, crash), s.struck == 0
	if o == nil {
		return nil
	}
	side.losses++
	before := map[place]logState{}
	for _, p := range side.history.places() {
		before[p] = side.history.of(p).now
	}
	o.heal = func() {
		defer s.Network.Cut(replicatorIP, side.IP)()
		if s.inside {
			defer s.Network.Cut(s.replica.IP, s.source.IP)()
		}
		settings := settingHistory{maps.Clone(side.settings.since), maps.Clone(side.settings.until)}
		if s.boot(side); side == s.replica {
			side.removeRevived(settings)
		}
		for _, p := range side.history.places() {
			old, now := before[p], side.history.of(p).now
			if now.End != old.End || !maps.Equal(now.commits, old.commits) {
				s.log.Infof("%v ended at %d with the commits %v, and ends at %d with %v", p, old.End, old.commits, now.End, now.commits)
			}
			restarted(p, old, now)
		}
		if side == s.source {
			s.watchForRollback(alone && s.struck == 1)
		}
	}
	return o
}

// loseTail is a power failure. Half of the time, the logs have grown past their old ends before migrate gets through again.
func (s *replicaScene) loseTail() *replicaOutage {
	regrows := s.random.IntN(2) == 0
	return s.powerOff(s.source, nil, func(p place, old, now logState) {
		// A marker may have taken the place of the last batch.
		if epoch, exists := now.epochs[old.End-1]; old.End > old.Start && (!exists || epoch != old.epochs[old.End-1]) || now.End < old.End {
			s.judge.damaged[p.topic], s.tailLost = true, true
		}
		for end := now.End; regrows && end < old.End; end++ {
			s.applications.write(p)
		}
	})
}

// restoreSource goes back to the start of the round, when the source had all topics.
func (s *replicaScene) restoreSource() *replicaOutage {
	if s.sourceBackup == nil || slices.ContainsFunc(s.active, func(o *replicaOutage) bool { return strings.HasPrefix(o.subject, "the topic ") }) {
		return nil
	}
	return s.powerOff(s.source, s.sourceBackup, func(p place, _, _ logState) { s.judge.damaged[p.topic], s.tailLost = true, true })
}

func (s *replicaScene) powerOffReplica() *replicaOutage {
	return s.withService(s.powerOff(s.replica, nil, func(place, logState, logState) {}))
}

// restoreReplica goes back to the start of the round. A power failure takes no records from a mirror, which is synced.
func (s *replicaScene) restoreReplica() *replicaOutage {
	if s.restore == nil || !s.replica.up() {
		return nil
	}
	s.judge.damaged[compactedTopic] = true
	s.replica.losses++
	return s.withService(s.stop(s.replica, s.restore))
}

// withService makes an outage of the replica take the run along half of the time, because it usually has the same machine.
func (s *replicaScene) withService(o *replicaOutage) *replicaOutage {
	if o != nil && s.random.IntN(2) == 0 {
		if service := s.killService(); service != nil {
			boot := o.heal
			o.heal = func() {
				boot()
				service.heal()
			}
		}
	}
	return o
}

func (s *replicaScene) killService() *replicaOutage {
	if s.service == nil || s.ending {
		return nil
	}
	s.service.kill()
	s.service = nil
	return &replicaOutage{subject: "run", blocks: allPlaces, heal: func() {
		if !s.ending {
			s.startService()
		}
	}}
}

// expireTombstones is rare, because it takes long.
func (s *replicaScene) expireTombstones() *replicaOutage {
	if s.random.IntN(4) > 0 {
		return nil
	}
	o := s.killService()
	if o != nil {
		o.until = time.Now().Add(tombstoneTime + 15*time.Second + s.upTo(10*time.Second))
	}
	return o
}

func (s *replicaScene) cutLink() *replicaOutage {
	side := pick(s.random, s.source, s.replica)
	if s.inside {
		side = s.source
	}
	o := &replicaOutage{subject: "the link to the " + side.name, blocks: allPlaces}
	if s.suffers(o.subject) {
		return nil
	}
	if s.random.IntN(2) == 0 {
		s.Network.Reset(side.runIP, side.IP)
	}
	o.heal = s.Network.Cut(side.IP, side.runIP)
	return o
}

// sendLargeBatch slows the link, so that the run's fetches stay smaller than the batch. That then arrives only when its
// partition goes first. Reviews take many round trips, so commits may be late, and the copy may miss a short-lived
// tombstone. All other records must arrive in time.
func (s *replicaScene) sendLargeBatch() *replicaOutage {
	const batchBytes, megabit = 200_000, 125_000
	o := &replicaOutage{subject: "the speed of the link", blocks: placesOf(compactedTopic)}
	p := place{busyTopic, s.random.Int32N(2)} // it is trimmed soon, which keeps the oracle cheap
	_, offline := s.source.isOffline(p)
	if offline || s.suffers(o.subject) || !s.source.writable() || !slices.Contains(s.source.history.places(), p) {
		return nil
	}
	widen := s.Network.Narrow(s.source.IP, s.source.runIP, megabit)
	shorten := s.Network.Slow(s.source.IP, s.source.runIP, 40*time.Millisecond)
	o.heal = func() {
		widen()
		shorten()
	}
	records := s.applications.records(p)
	records[0].Value = append(records[0].Value, make([]byte, batchBytes)...)
	require.NoError(s.t, s.source.produce(nil, p, records...))
	s.source.observe()
	return o
}

func (s *replicaScene) takeOffline(side *replicaSide) *replicaOutage {
	places := side.history.places()
	if len(places) == 0 {
		return nil
	}
	p := pick(s.random, places...)
	o := &replicaOutage{subject: fmt.Sprint(p, " on the ", side.name), blocks: func(other place) bool { return other == p }}
	if s.suffers(o.subject) {
		return nil
	}
	o.heal = side.setOffline(p, s.random.IntN(3) > 0)
	return o
}

func (s *replicaScene) denyTopic() *replicaOutage {
	name := pick(s.random, replicaTopics...).name
	operation := pick(s.random, kmsg.ACLOperationAll, kmsg.ACLOperationAll, kmsg.ACLOperationDescribe, kmsg.ACLOperationRead, kmsg.ACLOperationDescribeConfigs)
	return s.deny(placesOf(name), denial{kmsg.ACLResourceTypeTopic, name, operation})
}

// denyGroup hides the group's offsets, and half of the time also the group.
func (s *replicaScene) denyGroup() *replicaOutage {
	denials := []denial{
		{kmsg.ACLResourceTypeGroup, pick(s.random, replicaGroups...), kmsg.ACLOperationAll},
		{kmsg.ACLResourceTypeCluster, "kafka-cluster", kmsg.ACLOperationDescribe},
	}
	return s.deny(noPlace, denials[:1+s.random.IntN(2)]...)
}

// deny waits for the first copy, because nothing can reveal what migrate has never been allowed to see.
func (s *replicaScene) deny(blocks func(place) bool, denials ...denial) *replicaOutage {
	if !s.settled || !s.source.up() || slices.ContainsFunc(denials, func(d denial) bool { return slices.Contains(s.source.denied, d) }) {
		return nil
	}
	s.source.denied = append(s.source.denied, denials...)
	s.source.storeACLs()
	return &replicaOutage{subject: fmt.Sprint(denials), blocks: blocks, needsSource: true, heal: func() {
		s.source.denied = slices.DeleteFunc(s.source.denied, func(d denial) bool { return slices.Contains(denials, d) })
		s.source.storeACLs()
	}}
}

// recreateTopic creates the topic again at once, or when the outage heals.
func (s *replicaScene) recreateTopic() *replicaOutage {
	t := pick(s.random, replicaTopics...)
	o := &replicaOutage{subject: "the topic " + t.name, blocks: placesOf(t.name), sparesCommits: true, needsSource: true, heal: func() { s.source.createTopic(t) }}
	if !s.source.writable() || s.suffers(o.subject) {
		return nil
	}
	s.source.deleteTopic(t.name)
	if _, noted := s.judge.damaged[t.name]; !noted {
		s.judge.damaged[t.name] = false // a recreated topic holds back no commits
	}
	if s.random.IntN(2) == 0 {
		o.heal()
		o.heal = func() {}
	}
	return o
}

// growTopic is no failure, but it makes what a run knows of a topic incomplete.
func (s *replicaScene) growTopic() *replicaOutage {
	t, places := pick(s.random, replicaTopics...), s.source.history.places()
	if !s.source.writable() || t.name == compactedTopic || !slices.Contains(places, place{t.name, 0}) || slices.Contains(places, place{t.name, t.partitions}) {
		return nil
	}
	resp := ask[*kmsg.CreatePartitionsResponse](s.source, 1, &kmsg.CreatePartitionsRequest{
		Topics: []kmsg.CreatePartitionsRequestTopic{{Topic: t.name, Count: t.partitions + 1}}, TimeoutMillis: 60_000,
	})
	require.Zero(s.t, resp.Topics[0].ErrorCode)
	s.applications.write(place{t.name, t.partitions})
	return &replicaOutage{subject: "the partitions of " + t.name, heal: func() {}, until: time.Now(), blocks: noPlace, sparesCommits: true}
}
