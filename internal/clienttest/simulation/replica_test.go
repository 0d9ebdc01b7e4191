//go:build synctests

package simulation

import (
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/test/sim"
)

const (
	replicaRounds = 8
	// replicatorUser is also its password.
	replicatorUser = "replicator"
	// recoveryTime limits how long the replica and its operator may need once all faults have healed.
	recoveryTime = 2 * time.Minute
)

// TestReplica follows a source through rounds of faults, and then promotes the replica or finishes the
// migration. In every second, the oracle judges what migrate says.
func TestReplica(t *testing.T) {
	runSeeds(t, func(t *testing.T) {
		s := newReplicaScene(t, *first)
		fleet := s.startFleet()
		for range replicaRounds {
			s.round()
			s.recover()
		}
		require.NotZero(t, s.applications.committed, "transactions")
		if s.random.IntN(3) == 0 {
			s.finish()
		} else {
			s.promote(fleet)
		}
	})
}

// replicaScene is one seed's source, replica and service that runs migrate. The test's goroutine does
// everything else, one tick after another.
type replicaScene struct {
	*sim.Deployment
	t               *testing.T
	random          *rand.Rand
	log             *zap.SugaredLogger
	source, replica *replicaSide
	applications    *sourceApplications
	judge           *replicaJudge
	monitor         *http.Client
	trap            atomic.Pointer[requestTrap]
	processes       sync.WaitGroup

	// inside says that the replica has a replica.source, and so no service.
	inside bool
	// service is nil while a fault keeps it down.
	service *migrateProcess
	active  []*replicaOutage
	// restore brings back the replica's backup. It is nil if there is none.
	restore func()
	// sourceBackup is restore for the source.
	sourceBackup func()
	// resume lets the request go on that a fault has held.
	resume func()
	// struck counts the faults since roundBegan.
	struck     int
	roundBegan time.Time
	// tailLost says that the source has at some time lost records.
	tailLost bool
	// rollback, unless nil, must last until the next fault or repair.
	rollback *rollbackWatch
	// onlyCopies must last until the next repair, which also brings back the lostFiles.
	onlyCopies []onlyCopy
	lostFiles  []func()
	// signals are the latest, and zero if the run did not respond.
	signals runSignals
	// unjudged are the signals that wait until the oracle knows what the replica had.
	unjudged []runSignals
	// quiet stops the applications. settled says that the replica has been healthy. ending says that the run may end.
	quiet, settled, ending bool
}

func newReplicaScene(t *testing.T, seed uint64) *replicaScene {
	s := &replicaScene{t: t, random: rand.New(rand.NewPCG(seed, 3))}
	s.Deployment = sim.New(t, sim.Spec{
		Iggy: iggytest.V010, Seed: seed, Latency: pick(s.random, time.Millisecond, 10*time.Millisecond), Jitter: 5 * time.Millisecond, Log: os.Stdout,
		Configure: func(c *app.Config) {
			c.Groups.Coordinator, c.Storage.Dir, c.Storage.Compaction.Interval = "durable", "/data", 5*time.Second
			c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "acls", true
			c.Storage.Sync = seed%5 == 0 // in these seeds, a power failure takes nothing
		},
	})
	s.log = s.Log.Named("simulator").Sugar()
	s.source, s.replica = newReplicaSide(t, "source", s.Add(), &s.trap), newReplicaSide(t, "replica", s.Add(), &s.trap)
	s.source.Config.Storage.Backend = "embedded"
	s.replica.Config.Authorization.SuperUsers = []string{"User:ANONYMOUS"} // the copied ACLs of the faults would lock migrate out
	if s.inside = seed%3 != 0; s.inside {
		s.followFromInside()
	}
	if seed%8 != 0 {
		s.replica.Config.Storage.Backend = "embedded"
	}
	if seed%4 == 1 { // each compaction syncs the commits, so that a power failure takes only the last few
		s.replica.Config.Storage.Compaction.Interval = time.Hour
	}
	s.log.Infof("seed %d: the replica's backend is %s; it runs inside the gateway: %t; both sides sync: %t",
		seed, s.replica.Config.Storage.Backend, s.inside, s.source.Config.Storage.Sync)
	s.applications, s.judge = &sourceApplications{replicaScene: s}, newReplicaJudge(t, s.source, s.replica, s.inside)
	s.monitor = &http.Client{Transport: &http.Transport{DialContext: s.Clients.DialContext, DisableCompression: true}}
	t.Cleanup(func() {
		s.monitor.CloseIdleConnections()
		s.processes.Wait()
	})
	s.boot(s.source)
	for _, topic := range replicaTopics {
		s.source.createTopic(topic)
	}
	for range 20 {
		s.applications.step()
	}
	s.boot(s.replica)
	s.startService()
	return s
}

// followFromInside gives the replica a replica.source. TLS watches real files, which stops virtual time. So
// the replica gets a loopback address of the simulated network, from which it may read the credentials too.
func (s *replicaScene) followFromInside() {
	address, password := netip.AddrPortFrom(s.source.IP, 9093).String(), filepath.Join(s.t.TempDir(), "password")
	require.NoError(s.t, os.WriteFile(password, []byte(replicatorUser), 0o600))
	s.source.Config.Server.Listeners = map[string]server.ListenerConfig{"replica": {Listen: address, Protocol: "SASL_PLAINTEXT"}}
	s.source.Config.Authorization.CredentialReaders = []string{"User:" + replicatorUser}
	s.replica.IP = netip.MustParseAddr("127.0.0.2")
	c := &s.replica.Config
	c.Replica.Source, c.Replica.User, c.Replica.PasswordFile, c.Replica.Mechanism = []string{address}, replicatorUser, password, "SCRAM-SHA-256"
	c.Replica.PositionTopics = []string{positionTopic}
	c.Server.Listen, c.Admin.Listen = s.replica.Address(), netip.AddrPortFrom(s.replica.IP, 9644).String()
	s.source.runIP, s.replica.runIP = s.replica.IP, netip.MustParseAddr("127.0.0.1")
}

func (s *replicaScene) boot(side *replicaSide) {
	side.Start()
	s.Await("the "+side.name, side.up)
	side.observe()
	side.storeACLs()
	if s.inside && side == s.source { // a power failure may have taken it
		side.setUser(replicatorUser, replicatorUser, false)
	}
}

func (s *replicaScene) startService() {
	if !s.inside {
		s.service = s.migrate("run", "--offsets", "same", "--follow", "--position-topics", positionTopic, "--admin-listen", replicaAdmin)
	}
}

func (s *replicaScene) tick() {
	time.Sleep(time.Second)
	s.heal(func(o *replicaOutage) bool { return time.Now().After(o.until) })
	if p := s.service; p != nil && !p.running() && !s.ending { // as the systemd unit does
		require.Error(s.t, p.err, "stuck: the run has ended by itself")
		s.startService()
	}
	if s.source.up() && s.quiet {
		s.applications.endTransaction()
	} else if s.source.up() {
		s.applications.step()
	}
	signals, responds := s.scrape()
	s.source.observe()
	s.replica.observe()
	if s.signals = (runSignals{}); responds {
		s.signals, s.unjudged = signals, append(s.unjudged, signals)
	}
	for ; len(s.unjudged) > 0 && !s.replica.unseen; s.unjudged = s.unjudged[1:] {
		s.judge.signals(s.unjudged[0])
	}
	s.requireOnlyCopies()
	if !s.ending {
		s.requireNoRollback()
		s.judge.positions()
		s.judge.progress(s.active, s.tailLost && s.signals.metrics["errors"] > 0)
	}
}

func (s *replicaScene) wait(d time.Duration) {
	for deadline := time.Now().Add(d); time.Now().Before(deadline); {
		s.tick()
	}
}

func (s *replicaScene) upTo(limit time.Duration) time.Duration {
	return time.Duration(s.random.Int64N(int64(limit)))
}

// round injects faults that overlap, and returns once they have healed.
func (s *replicaScene) round() {
	if s.settled && s.replica.Config.Storage.Backend == "embedded" {
		s.restore = s.replica.Backup()
		defer func() { s.restore = nil }()
	}
	if s.struck, s.roundBegan = 0, time.Now(); s.settled {
		s.sourceBackup = s.source.Backup()
		defer func() { s.sourceBackup = nil }()
	}
	s.wait(s.upTo(pick(s.random, time.Second, 30*time.Second))) // unsynced data builds up
	// Most faults are short, which is cheap. Some outlast the minute that /readyz allows.
	longest := pick(s.random, 3*time.Second, 3*time.Second, 10*time.Second, 10*time.Second, 45*time.Second, 2*time.Minute)
	for range 1 + s.random.IntN(6) {
		s.strike(longest/2 + s.upTo(longest/2))
		s.wait(s.upTo(2 * time.Second))
	}
	if s.random.IntN(3) == 0 {
		s.wait(s.upTo(longest))
		s.check()
	}
	for len(s.active) > 0 {
		s.tick()
	}
}

// check asks whether clients can switch, as an operator does who has stopped them.
func (s *replicaScene) check() {
	s.quiet = true
	s.wait(s.upTo(6 * time.Second))
	if s.random.IntN(3) == 0 {
		p := s.migrate("verify", "--timeout", "5s")
		s.await(p)
		s.judge.verification(p)
	} else {
		s.status()
	}
	s.quiet = false
}

func (s *replicaScene) status() migrateReport {
	p := s.migrate("status", "--check", "--observe", "500ms", "--timeout", "5s")
	report := s.await(p)
	s.judge.status(p, report)
	return report
}

// recover returns once the replica is healthy. The operator does only what the manual says: delete the
// copy of a topic that status calls broken, reset a commit that is beyond the end of the source's log, remove
// what was made on the replica, resolve a lost start, and accept the changes that wait after a lost tail. The run
// is not restarted.
func (s *replicaScene) recover() {
	healed := time.Now()
	for repaired := healed; !s.judge.healthy(s.signals, healed, s.inside) || slices.ContainsFunc(s.replica.settings.sorted(), isLocal); s.tick() {
		if time.Since(healed) > recoveryTime {
			s.status()
			s.t.Fatalf("stuck: the replica is not healthy %v after the faults: %s %v", recoveryTime, s.signals.reason, s.signals.metrics)
		}
		if time.Since(repaired) > 5*time.Second {
			s.repair()
			repaired = time.Now()
		}
	}
	s.log.Info("the replica is healthy")
	s.lostFiles = nil
	s.resolveLostStarts() // those of records that the replica never had
	s.rollback = nil
	clear(s.judge.damaged)
	s.settled = true
}

func (s *replicaScene) repair() {
	s.rollback = nil
	s.resolveLostStarts()
	s.removeLocal()
	for _, p := range s.source.history.places() {
		for _, group := range replicaGroups {
			if log := s.source.history.of(p).now; log.commits[group] > log.End {
				s.source.commit(group, p, log.End)
			}
		}
	}
	if len(s.judge.damaged) == 0 && (!s.tailLost || s.signals.metrics["errors"] == 0) {
		return
	}
	report := s.status()
	if s.tailLost && strings.Contains(fmt.Sprint(report.Findings, s.signals.reason), "migrate accept") {
		p := s.migrate("accept")
		s.await(p)
		require.NoError(s.t, p.err, "stuck: accept fails")
	}
	for _, t := range report.Topics {
		grown := strings.Contains(fmt.Sprint(report.Findings), "the topic "+t.Name+" differs on the target; it has")
		if !slices.Contains([]string{"stopped", "blocked", "stale"}, t.State) && !grown || !slices.Contains(s.replica.history.places(), place{t.Name, 0}) {
			continue
		}
		if _, damaged := s.judge.damaged[t.Name]; damaged {
			s.log.Infof("the operator deletes the copy of %s, which is %s", t.Name, t.State)
			s.replica.deleteTopic(t.Name)
			s.judge.recopy(t.Name)
		}
	}
}
