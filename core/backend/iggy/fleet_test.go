package iggy

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	iggcon "github.com/apache/iggy/foreign/go/contracts"
	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/client"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/peer/peertest"
	"github.com/iggykafka/gateway/internal/common/roles"
)

// fleet is several active gateways on one server.
type fleet struct {
	*testing.T
	server iggytest.Server
	cfg    Config
	nodes  []*node
}

// node is one gateway of a fleet.
type node struct {
	*box
	roles.Roles
	id    int32
	peers *peer.Node
	lost  chan struct{}
}

// shortLease is for the tests that wait for a lease to end. In the others, none does.
func shortLease(cfg *Config) { cfg.LeaseTime = 3 * time.Second }

func newFleet(t *testing.T, server iggytest.Server, change ...func(*Config)) *fleet {
	f := &fleet{T: t, server: server, cfg: configFor(server)}
	f.cfg.LeaseTime, f.cfg.Connections = soon, client.Connections{Send: 1, Poll: 1, Admin: 1} // logins are expensive
	if process, ok := server.(*iggytest.Process); ok {
		f.cfg.Token = iggytest.Token(t, process)
	}
	for _, c := range change {
		c(&f.cfg)
	}
	return f
}

// fakeFleet is for the tests of what does not depend on the server.
func fakeFleet(t *testing.T, change ...func(*Config)) *fleet {
	t.Parallel()
	return newFleet(t, iggytest.StandIn(t, iggytest.At(iggytest.V09)), change...)
}

func eachFleet(t *testing.T, test func(*testing.T, *fleet), change ...func(*Config)) {
	t.Parallel()
	iggytest.EachVersion(t, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		test(t, newFleet(t, start(t, iggytest.NoFsync()), change...))
	})
}

// prepare returns a gateway that is not started.
func (f *fleet) prepare(id int32, change ...func(*Options)) *node {
	configs, err := topicconfig.NewCatalog(nil)
	require.NoError(f, err)
	n := &node{box: &box{TB: f.T, server: f.server, cfg: f.cfg}, id: id, peers: peertest.Start(f), lost: make(chan struct{})}
	opts := Options{
		Log:      zaptest.NewLogger(f, zaptest.Level(zap.WarnLevel)).With(zap.Int32("node", id)),
		ScaleOut: &ScaleOutOptions{NodeID: id, Peers: n.peers}, OnLost: func(error) { close(n.lost) },
		checkpointInterval: time.Hour, commitTimeout: soon, journalPatience: soon, skipCleanup: true, skipChecks: true,
	}
	for _, c := range change {
		c(&opts)
	}
	n.store = New(f.cfg, configs, opts)
	n.Roles = n.store.Roles()
	f.Cleanup(n.close)
	return n
}

func (f *fleet) limited() context.Context {
	ctx, cancel := context.WithTimeout(context.Background(), soon)
	f.Cleanup(cancel)
	return ctx
}

func (f *fleet) announce(n *node) *node {
	f.Helper()
	require.NoError(f, n.Announce(f.limited(), []backend.Endpoint{{Listener: "test", Host: "gateway", Port: 9000 + n.id}}))
	f.nodes = append(f.nodes, n)
	return n
}

func (f *fleet) start(n *node) *node {
	f.Helper()
	require.NoError(f, n.store.Start(f.limited()))
	return f.announce(n)
}

// add starts a gateway. The first one is the controller.
func (f *fleet) add(id int32, change ...func(*Options)) *node {
	f.Helper()
	return f.start(f.prepare(id, change...))
}

// kill is kill -9.
func (n *node) kill() {
	s := n.store
	s.state.Store(stateClosed)
	s.server.Close()
	n.peers.Close()
	s.abort()
	n.store = nil
}

func (f *fleet) running() []*node {
	return slices.DeleteFunc(slices.Clone(f.nodes), func(n *node) bool { return n.store == nil })
}

func (f *fleet) eventually(condition func() bool, message string) {
	f.Helper()
	require.Eventually(f, condition, soon, 2*time.Millisecond, message)
}

// createOn creates a topic through the controller, and returns its partitions.
func (f *fleet) createOn(controller *node, name string, count int32, configs ...string) (partitions []backend.Partition) {
	f.Helper()
	overrides := map[string]string{}
	for pair := range slices.Chunk(configs, 2) {
		overrides[pair[0]] = pair[1]
	}
	topic, err := controller.store.CreateTopic(f.limited(), backend.NewTopic{Name: name, Partitions: count, Overrides: overrides})
	require.NoError(f, err)
	for i := range count {
		partitions = append(partitions, backend.Partition{Topic: topic.ID, Index: i})
	}
	return partitions
}

// leads returns those of the partitions for which a gateway names itself.
func (n *node) leads(partitions []backend.Partition) []backend.Partition {
	return slices.DeleteFunc(slices.Clone(partitions), func(p backend.Partition) bool { return n.Leader(p).ID != n.id })
}

// balanced waits until the running gateways lead equal shares, and agree on that.
func (f *fleet) balanced(partitions []backend.Partition) {
	f.Helper()
	nodes := f.running()
	f.eventually(func() bool {
		return !slices.ContainsFunc(nodes, func(n *node) bool {
			return len(n.leads(partitions))*len(nodes) != len(partitions) ||
				slices.ContainsFunc(partitions, func(p backend.Partition) bool { return n.Leader(p) != nodes[0].Leader(p) })
		})
	}, "the partitions are not spread evenly")
}

// leaderOf waits until a running gateway serves a partition.
func (f *fleet) leaderOf(p backend.Partition) (leader *node) {
	f.Helper()
	f.eventually(func() bool {
		for _, leader = range f.running() {
			if _, err := leader.store.Bounds(f.Context(), p); err == nil && leader.Leader(p).ID == leader.id {
				return true
			}
		}
		return false
	}, "the partition has no leader")
	return leader
}

// controllerIs waits until every running gateway names a controller.
func (f *fleet) controllerIs(controller *node) {
	f.Helper()
	f.eventually(func() bool {
		return !slices.ContainsFunc(f.running(), func(n *node) bool { return n.Membership().Controller != controller.id })
	}, "another controller, or none")
}

// produce appends a batch as an idempotent producer does, through whichever gateway accepts it.
func produce(t testing.TB, stores []*Store, p backend.Partition, batch recordtest.Batch) (got backend.Appended) {
	for i, deadline := 0, time.Now().Add(soon); time.Now().Before(deadline); i++ {
		got = appendWithin(t, stores[i%len(stores)], p, batch, soon)
		if !errors.Is(got.Err, backend.ErrUnavailable) && !errors.Is(got.Err, backend.ErrOutcomeUnknown) {
			break
		}
		time.Sleep(time.Millisecond)
	}
	return got
}

// sendHold holds the next send to a topic, on a server whose sends need no verification.
type sendHold struct {
	// before holds the send before the server has it. Otherwise its response is held.
	before  bool
	mu      sync.Mutex
	armed   bool
	held    chan struct{}
	resumed chan struct{}
	resume  func()
}

func newSendHold(before bool) *sendHold {
	h := &sendHold{before: before, held: make(chan struct{}), resumed: make(chan struct{})}
	h.resume = sync.OnceFunc(func() { close(h.resumed) })
	return h
}

func (h *sendHold) install(opts *Options) {
	withDriver(func(d driver.Driver, cfg Config) driver.Driver { return heldDriver{d, h, cfg.Stream} })(opts)
}

// arm sets whether the next send is held, and returns the previous setting.
func (h *sendHold) arm(armed bool) (was bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	was, h.armed = h.armed, armed
	return was
}

type heldDriver struct {
	driver.Driver
	hold   *sendHold
	stream string
}

func (d heldDriver) Send(ctx context.Context, t driver.Topic, partition uint32, runs ...*driver.Run) (receipt driver.Receipt, err error) {
	h := d.hold
	if t.Stream != d.stream || !h.arm(false) {
		return d.Driver.Send(ctx, t, partition, runs...)
	}
	if !h.before {
		receipt, err = d.Driver.Send(ctx, t, partition, runs...)
	}
	close(h.held)
	<-h.resumed
	if h.before {
		return d.Driver.Send(context.WithoutCancel(ctx), t, partition, runs...)
	}
	return receipt, err
}

// withDriver wraps the driver of a store.
func withDriver(wrap func(driver.Driver, Config) driver.Driver) func(*Options) {
	return func(opts *Options) {
		opts.dial = func(ctx context.Context, cfg Config, opts Options) (driver.Driver, error) {
			d, err := dial(ctx, cfg, opts)
			return wrap(d, cfg), err
		}
	}
}

// extraConnections makes a store believe that it has made n more connections.
func extraConnections(n *atomic.Uint64) func(*Options) {
	return withDriver(func(d driver.Driver, _ Config) driver.Driver { return reconnecting{d, n} })
}

type reconnecting struct {
	driver.Driver
	extra *atomic.Uint64
}

func (d reconnecting) Generation() uint64 { return d.Driver.Generation() + d.extra.Load() }

// withoutJournal keeps a store from reading the journal, and so from taking it over, while cut is set.
func withoutJournal(cut *atomic.Bool) func(*Options) {
	return withDriver(func(d driver.Driver, cfg Config) driver.Driver { return cutOff{d, cfg.InternalStream, cut} })
}

type cutOff struct {
	driver.Driver
	stream string
	cut    *atomic.Bool
}

func (d cutOff) Poll(ctx context.Context, t driver.Topic, partition uint32, from iggcon.PollingStrategy, count uint32) (driver.PolledRun, error) {
	if t.Stream == d.stream && d.cut.Load() {
		return driver.PolledRun{}, driver.Unavailable(errors.New("cut off"))
	}
	return d.Driver.Poll(ctx, t, partition, from, count)
}
