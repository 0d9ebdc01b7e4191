package sim

import (
	"cmp"
	"io"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/chosen"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
	"github.com/iggykafka/gateway/internal/test/simnet"
)

// The addresses of all Iggy nodes, and of all clients. Each gateway has its own.
var (
	IggyIP   = netip.MustParseAddr("10.0.0.1")
	ClientIP = netip.MustParseAddr("10.0.2.1")
)

const (
	// timeout only keeps a test from hanging.
	timeout      = 5 * time.Minute
	pollInterval = 50 * time.Millisecond
)

// Mode is how the gateways of a deployment work together.
type Mode string

// The modes.
const (
	Single  Mode = "single"
	Standby Mode = "standby" // iggy.standby
	Active  Mode = "active"  // scale_out.enabled
)

// Spec describes a deployment. The zero value is one gateway on the default version of Iggy.
type Spec struct {
	Mode     Mode
	Gateways int
	Iggy     iggytest.Version
	// Format is that of new topics. The default is the record format.
	Format iggytest.Format
	// IggySkew is how far the fake's clock is ahead.
	IggySkew time.Duration
	// Cluster gives Iggy three nodes.
	Cluster bool
	// Proxied makes Iggy see the gateways under the address of a proxy.
	Proxied bool
	// Embedded replaces Iggy with the embedded store, on a disk in memory. It needs the mode Single.
	Embedded bool
	// Server replaces the fake with a real server or cluster. Such a deployment runs outside Run,
	// in real time, and the Network has no link to Iggy.
	Server iggytest.Addressed
	// Seed chooses the jitter. The default latency is 100 µs.
	Seed            uint64
	Latency, Jitter time.Duration
	// Configure changes the configuration of each gateway.
	Configure func(*app.Config)
	// Modules are added to each gateway.
	Modules []Module
	// Panics allows handlers to panic. A gateway survives that, so the test would not notice otherwise.
	Panics bool
	// Log receives the lines of all gateways at LogLevel. The default is the test's output.
	Log      io.Writer
	LogLevel zapcore.Level
}

// Deployment is Iggy and its gateways. It stops when the test ends. Only the test's goroutine
// may add gateways.
type Deployment struct {
	Network *simnet.Network
	// Iggy has the data. With Spec.Cluster, gateways reach it only through Cluster. It is nil with Spec.Embedded.
	Iggy     *iggytest.Standin
	Cluster  *iggytest.FakeNodes
	Gateways []*Gateway
	// Clients is the process of all clients.
	Clients *simnet.Process
	Log     *zap.Logger

	t      testing.TB
	spec   Spec
	config app.Config
	calls  interceptors
}

// Start starts a deployment, and waits until it has settled. Call it inside Run.
func Start(t testing.TB, spec Spec) *Deployment {
	t.Helper()
	d := New(t, spec)
	for range max(spec.Gateways, 1) {
		d.Add().Start()
	}
	d.Settle()
	return d
}

// New starts only Iggy, for a test that adds the gateways itself.
func New(t testing.TB, spec Spec) *Deployment {
	t.Helper()
	if spec.Log == nil {
		spec.Log = t.Output()
	}
	d := &Deployment{
		t: t, spec: spec, Log: newLog(spec.Log, spec.LogLevel), config: app.DefaultConfig(),
		Network: simnet.New(spec.Seed, cmp.Or(spec.Latency, 100*time.Microsecond), spec.Jitter),
	}
	d.Clients = d.Network.Process(ClientIP)
	c := &d.config
	options := []iggytest.Option{iggytest.At(cmp.Or(spec.Iggy, iggytest.DefaultVersion())), iggytest.On(d.Network.Process(IggyIP)), iggytest.Skew(spec.IggySkew)}
	if spec.Proxied {
		options = append(options, iggytest.Proxied())
	}
	c.Storage.Backend, c.Iggy.Username, c.Iggy.Password = string(chosen.Iggy), iggytest.Username, iggytest.Password
	c.Iggy.Format = cmp.Or(string(spec.Format), c.Iggy.Format)
	switch {
	case spec.Embedded:
		c.Storage.Backend, c.Storage.Dir = string(chosen.Embedded), "/data"
	case spec.Server != nil:
		c.Iggy.Address, c.Iggy.Token = spec.Server.Address(), iggytest.Token(t, spec.Server)
	case spec.Cluster:
		d.Cluster = iggytest.FakeClusterWith(t, options...)
		d.Iggy, c.Iggy.Address = d.Cluster.Storage, d.Cluster.Address()
	default:
		d.Iggy = iggytest.StandIn(t, options...)
		c.Iggy.Address = d.Iggy.Address()
	}
	c.Admin.Listen, c.Groups.InitialRebalanceDelay, c.Iggy.Standby = "", 0, spec.Mode == Standby
	if spec.Mode == Active {
		c.ScaleOut.Enabled, c.ScaleOut.SecretFile = true, filepath.Join(t.TempDir(), "secret")
		require.NoError(t, os.WriteFile(c.ScaleOut.SecretFile, []byte(peertest.Secret), 0o600))
	}
	t.Cleanup(d.stop)
	return d
}

func newLog(w io.Writer, level zapcore.Level) *zap.Logger {
	style := zap.NewDevelopmentEncoderConfig()
	style.EncodeTime = func(t time.Time, e zapcore.PrimitiveArrayEncoder) { e.AppendString(t.UTC().Format("15:04:05.0000")) }
	return zap.New(zapcore.NewCore(zapcore.NewConsoleEncoder(style), zapcore.Lock(zapcore.AddSync(w)), level))
}

// Add returns a gateway with the next node ID. It is not started.
func (d *Deployment) Add() *Gateway {
	g := newGateway(d, byte(len(d.Gateways)+1)) // #nosec G115 -- a few gateways
	d.Gateways = append(d.Gateways, g)
	return g
}

func (d *Deployment) stop() {
	for _, g := range d.Gateways {
		g.Terminate()
	}
	for _, g := range d.Gateways {
		g.processes.Wait()
		if warnings := g.Warnings(); strings.Contains(warnings, "panic") && !d.spec.Panics {
			d.t.Errorf("%v has recovered from a panic:\n%s", g, warnings)
		}
	}
}

// Brokers returns the addresses of all gateways, running or not.
func (d *Deployment) Brokers() (addresses []string) {
	for _, g := range d.Gateways {
		addresses = append(addresses, g.Address())
	}
	return addresses
}

// Client returns a client that the caller closes.
func (d *Deployment) Client(options ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append([]kgo.Opt{kgo.Dialer(d.Clients.DialContext), kgo.SeedBrokers(d.Brokers()...)}, options...)...)
	require.NoError(d.t, err)
	return client
}

// Running returns the gateways that have a process.
func (d *Deployment) Running() []*Gateway {
	return slices.DeleteFunc(slices.Clone(d.Gateways), func(g *Gateway) bool { return !g.Running() })
}

// Controller returns a gateway that serves clients and takes itself for the controller, or nil.
func (d *Deployment) Controller() *Gateway {
	for _, g := range d.Gateways {
		if view, ok := g.Membership(); ok && view.Controller == g.ID {
			return g
		}
	}
	return nil
}

// Settled reports whether there is a controller, and all other running gateways are its standbys,
// or are active and know each other.
func (d *Deployment) Settled() bool {
	controller, running := d.Controller(), d.Running()
	return controller != nil && !slices.ContainsFunc(running, func(g *Gateway) bool {
		view, serving := g.Membership()
		if d.spec.Mode != Active {
			return serving != (g == controller)
		}
		return !serving || view.Controller != controller.ID || len(view.Gateways) != len(running)
	})
}

// Settle waits for Settled.
func (d *Deployment) Settle() {
	d.t.Helper()
	d.Await("the gateways to settle", d.Settled)
}

// Await polls a condition, and fails the test if it stays false.
func (d *Deployment) Await(what string, done func() bool) {
	d.t.Helper()
	d.AwaitWithin(timeout, what, done)
}

// AwaitWithin is Await for a time that the manual promises. In real time, it allows any.
func (d *Deployment) AwaitWithin(limit time.Duration, what string, done func() bool) {
	d.t.Helper()
	if d.spec.Server != nil {
		limit = timeout
	}
	for deadline := time.Now().Add(limit); !done(); time.Sleep(pollInterval) {
		if time.Now().After(deadline) {
			d.t.Fatalf("timed out waiting for %s: %v", what, d)
		}
	}
}

// String describes the state of each gateway.
func (d *Deployment) String() string {
	var states []string
	for _, g := range d.Gateways {
		states = append(states, g.state())
	}
	return strings.Join(states, "; ")
}
