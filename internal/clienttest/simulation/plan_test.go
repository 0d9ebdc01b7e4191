//go:build synctests

package simulation

import (
	"math/rand/v2"
	"slices"
	"time"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/sim"
)

// plan is the deployment and the workload that a seed chooses.
type plan struct {
	Mode            sim.Mode
	Gateways        int
	Iggy            iggytest.Version
	Format          iggytest.Format
	IggySkew        time.Duration
	Cluster         bool
	Proxied         bool // a lone gateway reaches Iggy through a proxy
	Coordinator     string
	Lease           time.Duration
	CacheBytes      int64
	Latency, Jitter time.Duration

	Copiers, Compaction, Queue, IdleProducer bool

	// Embedded replaces Iggy with the embedded store. Sync is storage.sync.
	Embedded, Sync bool
	// CompactJournal makes the journal compact itself often, and times some faults to hit that.
	CompactJournal bool
	Extras         []string
	// In the batch format, Codec is the producers' compression, and TopicCodec the topic's compression.type.
	Codec, TopicCodec string
}

// newPlan draws the format too, unless one is forced. The batch format excludes the embedded store and Iggy 0.8.
func newPlan(seed uint64, forced iggytest.Format) plan {
	random := rand.New(rand.NewPCG(seed, seed))
	p := plan{
		Mode:        pick(random, sim.Single, sim.Standby, sim.Active, sim.Active),
		Iggy:        pick(random, iggytest.V08, iggytest.V010, iggytest.V09, iggytest.V010, iggytest.V010, iggytest.V010),
		Coordinator: pick(random, "durable", "durable", "memory"),
		Lease:       pick(random, 2*time.Second, 2*time.Second, 2*time.Second, 4*time.Second),
		CacheBytes:  pick[int64](random, 0, 64<<20),
		Latency:     pick(random, 100*time.Microsecond, time.Millisecond, 5*time.Millisecond),
		Jitter:      pick(random, 0, time.Millisecond, 10*time.Millisecond),
		Copiers:     random.IntN(2) == 0, Compaction: random.IntN(4) == 0, Queue: random.IntN(4) == 0,
	}
	p.Cluster = p.Iggy != iggytest.V08 && random.IntN(4) == 0
	p.Gateways = map[sim.Mode]int{sim.Single: 1, sim.Standby: 2 + random.IntN(2), sim.Active: 2 + random.IntN(4)}[p.Mode]
	p.IdleProducer = p.Mode == sim.Active && random.IntN(4) == 0
	if random.IntN(16) == 0 { // rarely, because longer faults cost more CPU time
		p.Lease = app.DefaultConfig().Iggy.LeaseTime
	}
	if p.Mode == sim.Single && random.IntN(2) == 0 && forced != iggytest.BatchFormat {
		p.Embedded, p.Sync, p.Iggy, p.Cluster, p.CacheBytes = true, random.IntN(3) > 0, "", false, 0
	}
	if onIggy(p) {
		p.IggySkew = drawSkew(seed)
		p.drawFormat(seed, forced)
	}
	p.Proxied = p.Mode == sim.Single && onIggy(p) && !p.Cluster && seed%2 == 0
	p.CompactJournal = onIggy(p) && random.IntN(3) == 0
	for _, e := range extras {
		if random.IntN(3) == 0 && e.applies(p) {
			p.Extras = append(p.Extras, e.name)
		}
	}
	return p
}

func (p plan) has(extra string) bool { return slices.Contains(p.Extras, extra) }

func (p plan) configure(c *app.Config) {
	c.Iggy.LeaseTime, c.Iggy.RequestTimeout, c.Iggy.CacheBytes = p.Lease, p.Lease/2, p.CacheBytes // the default ratio
	c.Iggy.Compaction.Interval, c.Iggy.PollInterval = time.Second, 500*time.Millisecond
	c.Storage.Sync, c.Storage.Compaction.Interval, c.Storage.RetentionInterval = p.Sync, time.Second, time.Second
	if p.has("native client") {
		c.Iggy.TopicMap = nativeMap
	}
	if p.has("ACLs") {
		c.Authorization.Authorizer, c.Authorization.AllowIfNoACL = "acls", true
	}
	c.Groups.Coordinator = p.Coordinator
	c.Groups.ConsumerHeartbeatInterval, c.Groups.ConsumerSessionTimeout = 500*time.Millisecond, 6*time.Second
}

func pick[T any](random *rand.Rand, choices ...T) T { return choices[random.IntN(len(choices))] }
