//go:build synctests

package simulation

import (
	"fmt"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

const (
	rewriteRounds  = 12
	rewriteSegment = 1 << 20
	// rewriteTime limits how long a healthy deployment may take to free the disk and erase a value. It pauses for a minute after a rejected copy.
	rewriteTime = 100 * time.Second
	// requestLifetime is how long a cluster gets no deletion after one that was not answered.
	requestLifetime = 5 * time.Minute
	// baseStreams begins the names of the streams that hold bases.
	baseStreams = "kafka-gateway-bases-"
)

// TestRewrite strikes at the steps of a rewrite, in a deployment with one compacted topic. It has seeds of its
// own, because a power failure that cuts the journal loses what the workloads of TestSeeds must keep.
func TestRewrite(t *testing.T) {
	runSeeds(t, func(t *testing.T) {
		s := newRewriteScene(t, *first)
		for range rewriteRounds {
			s.round()
		}
		s.release()
		s.table.verify()
		s.table.delete()
		s.AwaitWithin(rewriteTime, "kept: the bases of the deleted topic to go", func() bool { return s.stored() == 0 })
	})
}

// rewritePlan is what a seed chooses.
type rewritePlan struct {
	// Its Sync is iggy.durability: fsync, or a server that always syncs. Otherwise power failures cut logs.
	plan
	// Erases sets max.compaction.lag.ms. Otherwise only the size of the log makes a rewrite due.
	Erases bool
	// Converted turns rewriting on only when the topic has records.
	Converted bool
	// LosesPins lets power failures empty consumer offsets. Other seeds have late deletions, and the two together lose records.
	LosesPins bool
	// Skewed makes most live bytes those of a few large values, and most updates tiny.
	Skewed bool
	// Lag is min.compaction.lag.ms. If it is set, it is longer than a restart takes.
	Lag time.Duration
}

func newRewritePlan(seed uint64) rewritePlan {
	random := rand.New(rand.NewPCG(seed, 4))
	general := newPlan(seed, iggytest.BatchFormat)
	p := rewritePlan{
		plan: plan{
			Mode: general.Mode, Gateways: min(general.Gateways, 3), Iggy: pick(random, iggytest.V09, iggytest.V010, iggytest.V010),
			Format: pick(random, iggytest.BatchFormat, iggytest.BatchFormat, iggytest.RecordFormat), Cluster: random.IntN(6) == 0, Coordinator: general.Coordinator,
			Lease: 2 * time.Second, CacheBytes: general.CacheBytes, Latency: general.Latency, Jitter: general.Jitter,
		},
		Erases: random.IntN(4) > 0, Converted: random.IntN(4) == 0, LosesPins: random.IntN(2) == 0,
	}
	p.Sync = random.IntN(4) == 0 || p.Cluster || p.Iggy == iggytest.V010
	p.Skewed, p.Lag = random.IntN(4) == 0, pick(random, 0, 0, 0, 8*time.Second)
	if forcedFormat != "" {
		p.Format = forcedFormat
	}
	return p
}

// rewriteScene is one seed's deployment and its topic.
type rewriteScene struct {
	*run
	choices rewritePlan
	table   *table
	// secrets are the values that the round's updates have overwritten or deleted.
	secrets []string
	// late releases the requests that faults have held back.
	late []func()
	// damaged is true once a fault has cut a log, which gateways report as errors.
	damaged bool
	// leadingNode is the node of Iggy that lagThenLead has last chosen.
	leadingNode int
}

func newRewriteScene(t *testing.T, seed uint64) *rewriteScene {
	p := newRewritePlan(seed)
	fmt.Printf("seed %d: %+v\n", seed, p)
	spec := sim.Spec{
		Mode: p.Mode, Gateways: p.Gateways, Iggy: p.Iggy, Format: p.Format, Cluster: p.Cluster, Seed: seed, Latency: p.Latency, Jitter: p.Jitter, Log: os.Stdout,
		Configure: func(c *app.Config) {
			p.configure(c)
			c.Iggy.Durability = "write"
			if p.Sync {
				c.Iggy.Durability = "fsync"
			}
		},
	}
	if *debug {
		spec.LogLevel--
	}
	r := &run{Deployment: sim.Start(t, spec), t: t, plan: p.plan, random: rand.New(rand.NewPCG(seed, 1))}
	r.log = r.Log.Named("simulator").Sugar()
	s := &rewriteScene{run: r, choices: p}
	create := func() { s.table = newTable(r, p) }
	if lagsInOneLog(p.plan) {
		s.missFirstPin(create)
	} else {
		create()
	}
	r.Iggy.Sync()
	return s
}

// round makes a rewrite due, lets a fault strike at one of its steps, and checks the outcome.
func (s *rewriteScene) round() {
	s.rounds++
	s.hit = nil
	random := rand.New(rand.NewPCG(s.random.Uint64(), 0))
	if random.IntN(2) == 0 {
		s.Iggy.Sync()
	}
	s.secrets = s.table.update(random)
	s.Iggy.ShrinkSegments(s.table.baseStream)
	earlier := s.late
	s.late = nil

	stopReader := s.table.watch()
	defer stopReader()
	selected := regexp.MustCompile(*faultPattern)
	fits := slices.DeleteFunc(slices.Clone(rewriteFaults), func(f rewriteFault) bool { return !f.applies(s.choices) || !selected.MatchString(f.name) })
	if len(fits) == 0 {
		fits = rewriteFaults[:1]
	}
	for range 1 + random.IntN(2) { // the second one meets the recovery from the first
		f, at := pick(random, fits...), pick(random, s.steps()...)
		s.log.Infof("inject fault: %s, at the step %s", f.name, at.name)
		s.hit = nil
		s.heal([]effect{f.inject(strike{s, at, target{Gateway: s.table.leader(), run: s.run, random: random, controller: s.Controller()}})})
		s.restart()
		s.table.recover()
	}
	stopReader()
	s.table.verify()
	s.awaitFreed()
	s.late = append(earlier, s.late...)
	if len(earlier) > 0 || random.IntN(2) == 0 { // now that the log begins elsewhere, and has new segments
		s.table.update(random)
		s.release()
	}
	s.table.verify()
	if !s.damaged {
		s.checkErrors()
	}
}

func (s *rewriteScene) release() {
	for _, release := range s.late {
		s.log.Info("a late request arrives")
		release()
	}
	s.late = nil
	time.Sleep(clientPause)
}

// restart acts as the supervisor of all gateways.
func (s *rewriteScene) restart() {
	s.AwaitWithin(time.Minute, "the gateways to settle", func() bool {
		for _, g := range s.Gateways {
			if !g.Running() {
				require.True(s.t, s.damaged || s.plan.Mode == sim.Single, "%v has exited (error: %v)", g, g.Err())
				g.Config.Iggy.AcceptTruncation = strings.Contains(fmt.Sprint(g.Err()), "iggy.accept_truncation") // as the error advises
				g.Start()
				g.Config.Iggy.AcceptTruncation = false
				return false
			}
		}
		return s.Settled()
	})
}

// stored returns the bytes of the topic and its bases.
func (s *rewriteScene) stored() int {
	return int(s.Iggy.Stored(func(stream, topic string) bool {
		return topic == s.table.name || strings.HasPrefix(stream, baseStreams)
	}))
}

// unerased returns a secret that is still in a file although the deadline covers it, or "".
func (s *rewriteScene) unerased() string {
	for _, secret := range s.secrets {
		if erases(s.choices) && !s.table.holds(secret) && s.Iggy.Contains(secret) { // a power failure may have taken its successor
			return secret
		}
	}
	return ""
}

func erases(p rewritePlan) bool { return p.Erases && batchFormat(p.plan) }

// freeingTime is rewriteTime after a fault that may have struck a deletion.
func (s *rewriteScene) freeingTime() time.Duration {
	if s.plan.Cluster {
		return rewriteTime + requestLifetime
	}
	return rewriteTime
}

// awaitFreed requires the disk space that the manual promises, and that the values which were overwritten or deleted are gone.
func (s *rewriteScene) awaitFreed() {
	limit := 4*s.table.liveBytes() + 2*(rewriteSegment+largestBatch)
	for deadline := time.Now().Add(s.freeingTime()); s.stored() > limit || s.unerased() != ""; time.Sleep(clientPause) {
		s.restart()
		if s.damaged { // a gateway may have been slow to notice a loss
			s.table.recover()
		}
		late := time.Now().After(deadline)
		if late {
			s.logSizes()
		}
		require.False(s.t, late && s.stored() > limit, "grows: Iggy stores %d bytes, and the limit is %d", s.stored(), limit)
		require.False(s.t, late, "not erased: %s", s.unerased())
	}
}

func (s *rewriteScene) logSizes() {
	var names []string
	s.Iggy.Stored(func(_, topic string) bool { names = append(names, topic); return false })
	for _, name := range names {
		s.log.Infof("topic %s has %d bytes", name, s.Iggy.Stored(func(_, topic string) bool { return topic == name }))
	}
}
