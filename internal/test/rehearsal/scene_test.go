//go:build synctests

package rehearsal

import (
	"bytes"
	"context"
	"encoding/json"
	"net"
	"os"
	"os/signal"
	"regexp"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"go.uber.org/zap/zapcore"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/health/rehearsal"
	"github.com/iggykafka/gateway/internal/health/rehearsal/anomaly"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/test/simnet"
	"github.com/iggykafka/gateway/internal/util/network"
)

func TestMain(m *testing.M) {
	processtest.ServeIfChild(func() { app.Main(gateway.Plugins()) })
	// The first call starts goroutines for the whole process, which must not belong to a bubble.
	signal.Notify(make(chan os.Signal, 1), syscall.SIGUSR1)
	iggytest.Main(m)
}

const bootstrap = "kafka:9092"

// dns resolves the bootstrap address to a gateway that a test can change.
type dns struct {
	*simnet.Process
	target atomic.Pointer[sim.Gateway]
	// tamper, if set, sees each request of the command. It returns what to send, or nil to break the connection.
	tamper atomic.Pointer[func(request []byte) []byte]
}

func (d *dns) Dial(ctx context.Context, address string) (net.Conn, error) {
	if address == bootstrap {
		address = d.target.Load().Address()
	}
	conn, err := d.Process.Dial(ctx, address)
	if err != nil {
		return nil, err
	}
	return tamperedConn{conn, d}, nil
}

// tamperedConn relies on franz-go writing one whole request at a time.
type tamperedConn struct {
	net.Conn
	dns *dns
}

func (c tamperedConn) Write(request []byte) (int, error) {
	tamper := c.dns.tamper.Load()
	if tamper == nil {
		return c.Conn.Write(request)
	}
	if changed := (*tamper)(bytes.Clone(request)); changed != nil {
		_, err := c.Conn.Write(changed)
		return len(request), err
	}
	return len(request), c.Close()
}

// scene is a deployment, and its operator's terminal.
type scene struct {
	*sim.Deployment
	t       *testing.T
	gateway *sim.Gateway // the first
	dns     *dns
}

func embedded(sync bool) sim.Spec {
	return sim.Spec{Embedded: true, Configure: func(c *app.Config) { c.Groups.Coordinator, c.Storage.Sync = "durable", sync }}
}

func play(t *testing.T, spec sim.Spec, test func(*scene)) {
	sim.Run(t, func(t *testing.T) {
		spec.Latency, spec.LogLevel = 5*time.Millisecond, zapcore.ErrorLevel
		d := sim.Start(t, spec)
		s := &scene{Deployment: d, t: t, gateway: d.Gateways[0], dns: &dns{Process: d.Clients}}
		s.dns.target.Store(s.gateway)
		test(s)
	})
}

// process is a command that runs in the background.
type process struct {
	t     *testing.T
	ctrlC func()
	ended chan struct{}
	out   bytes.Buffer
	err   error

	mu  sync.Mutex
	log strings.Builder
}

func (p *process) Write(text []byte) (int, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.t.Logf("%s", text)
	return p.log.Write(text)
}

func (p *process) logged(text string) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return strings.Contains(p.log.String(), text)
}

func (s *scene) start(line string) *process {
	ctx, cancel := context.WithCancel(network.With(s.t.Context(), s.dns))
	p := &process{t: s.t, ctrlC: cancel, ended: make(chan struct{})}
	s.t.Cleanup(func() { <-p.ended })
	go func() {
		defer close(p.ended)
		defer cancel()
		p.err = cli.Run(ctx, strings.Fields(line), []string{cli.BootstrapVar + "=" + bootstrap}, &p.out, p)
	}()
	return p
}

func (s *scene) run(line string) error {
	p := s.start(line)
	<-p.ended
	return p.err
}

// rehearse returns when the clients have run for a moment.
func (s *scene) rehearse(flags string) *process {
	p := s.start("rehearse " + flags)
	s.awaitLog(p, "Break something now")
	time.Sleep(time.Second)
	return p
}

func (s *scene) awaitLog(p *process, text string) {
	s.t.Helper()
	s.Await(text, func() bool { return p.logged(text) })
}

// report waits for the end, and checks the verdict and the command's error.
func (p *process) report(want rehearsal.Verdict) (r rehearsal.Report) {
	p.t.Helper()
	<-p.ended
	require.NoError(p.t, json.Unmarshal(p.out.Bytes(), &r), "%v", p.err)
	require.Equal(p.t, want, r.Verdict, p.out.String())
	require.Equal(p.t, want == rehearsal.Passed, p.err == nil, "%v", p.err)
	return r
}

func count(r rehearsal.Report, kind anomaly.Kind) int {
	for _, f := range r.Anomalies {
		if f.Kind == kind {
			return f.Count
		}
	}
	return 0
}

// requireOnly checks the names of all topics and groups.
func (s *scene) requireOnly(names ...string) {
	s.t.Helper()
	client := s.Client()
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(s.t.Context())
	require.NoError(s.t, err)
	groups, err := kadm.NewClient(client).ListGroups(s.t.Context())
	require.NoError(s.t, err)
	require.ElementsMatch(s.t, names, append(topics.Names(), groups.Groups()...))
}

// topic returns the name that the command has announced.
func (p *process) topic() string {
	p.mu.Lock()
	defer p.mu.Unlock()
	return regexp.MustCompile(`rehearsal-\w+`).FindString(p.log.String())
}
