//go:build synctests

package registry_test

import (
	"context"
	"flag"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

var seeds = flag.Int("seeds", 1, "seeds of TestIDsUnderFaults; each has 10 faults in each of 3 deployments")

const faultsPerRun = 10

// TestIDsUnderFaults races registrations and deletions across gateways that fail.
func TestIDsUnderFaults(t *testing.T) {
	for seed := range uint64(*seeds) {
		for name, spec := range map[string]sim.Spec{
			"active":   {Mode: sim.Active, Gateways: 3, Iggy: iggytest.V010},
			"standby":  {Mode: sim.Standby, Gateways: 2, Iggy: iggytest.V010},
			"embedded": {Embedded: true},
		} {
			spec.Seed, spec.Latency, spec.Jitter, spec.Log = seed, 5*time.Millisecond, 5*time.Millisecond, io.Discard
			spec.Configure = func(c *app.Config) { c.Registry.Listen = ":8081" }
			t.Run(fmt.Sprint(name, "/", seed), func(t *testing.T) { sim.Run(t, func(t *testing.T) { raceUnderFaults(t, spec) }) })
		}
	}
}

func TestKnownIDsOutlastAnOutage(t *testing.T) {
	for _, mode := range []sim.Mode{sim.Single, sim.Standby, sim.Active} {
		t.Run(string(mode), func(t *testing.T) { sim.Run(t, func(t *testing.T) { outlastOutage(t, mode) }) })
	}
}

func outlastOutage(t *testing.T, mode sim.Mode) {
	d := sim.Start(t, sim.Spec{Mode: mode, Gateways: 1, Iggy: iggytest.V010, Log: io.Discard, Configure: func(c *app.Config) {
		c.Registry.Listen = ":8081"
		c.Server.Listeners = map[string]server.ListenerConfig{"secure": {Listen: ":9095", Advertise: "gateway:9095", Protocol: "SASL_PLAINTEXT"}}
		c.SASL.Logins.Mechanisms = []string{"SCRAM-SHA-512"}
		c.Authorization.Authorizer = "acls"
		c.Authorization.AllowIfNoACL = true
	}})
	alice := kadm.UpsertSCRAM{User: "alice", Password: "secret", Mechanism: kadm.ScramSha512, Iterations: 4096}
	admin := kadm.NewClient(d.Client())
	_, err := admin.AlterUserSCRAMs(t.Context(), nil, []kadm.UpsertSCRAM{alice})
	admin.Close()
	require.NoError(t, err)
	g := d.Gateways[0]
	client := &http.Client{Transport: &http.Transport{DialContext: d.Clients.DialContext, DisableKeepAlives: true}}
	status := func(password, method, path, body string) int {
		status, _ := request(client, method, fmt.Sprintf("http://alice:%s@%s:8081%s", password, g.IP, path), body, nil)
		return status
	}
	d.Await("a registration", func() bool { return status("secret", "POST", "/subjects/s/versions", anInt) == http.StatusOK })

	heal := d.Network.Cut(g.IP, sim.IggyIP)
	for range 12 {
		time.Sleep(10 * time.Second)
		require.Equal(t, http.StatusOK, status("secret", "GET", "/schemas/ids/1", ""))
	}
	require.GreaterOrEqual(t, status("wrong", "GET", "/schemas/ids/1", ""), http.StatusUnauthorized)
	require.Equal(t, http.StatusInternalServerError, status("secret", "POST", "/subjects/s/versions", aLong))
	if mode != sim.Single { // another gateway may have assigned it
		require.Equal(t, http.StatusInternalServerError, status("secret", "GET", "/schemas/ids/2", ""))
	}
	heal()
	d.Await("a registration", func() bool { return status("secret", "POST", "/subjects/s/versions", aLong) == http.StatusOK })
}

func TestDemotedGatewayClosesItsPort(t *testing.T) {
	sim.Run(t, func(t *testing.T) {
		d := sim.Start(t, sim.Spec{Mode: sim.Standby, Gateways: 1, Iggy: iggytest.V010, Log: io.Discard,
			Configure: func(c *app.Config) { c.Registry.Listen = ":8081" }})
		client := &http.Client{Transport: &http.Transport{DialContext: d.Clients.DialContext, DisableKeepAlives: true}}
		responds := func(g *sim.Gateway) bool {
			status, _ := request(client, "GET", fmt.Sprintf("http://%s:8081/", g.IP), "", nil)
			return status != 0
		}
		first, second := d.Gateways[0], d.Add()
		second.Start()
		heal := d.Network.Cut(first.IP, sim.IggyIP)
		d.Await("the takeover", func() bool { return responds(second) })
		heal()
		d.Await("the standby refuses connections", func() bool { return !responds(first) })
		second.Stop()
		d.Await("the next takeover", func() bool { return responds(first) })
	})
}

// race is what the clients have been told.
type race struct {
	t    *testing.T
	d    *sim.Deployment
	http *http.Client
	next atomic.Int64

	mu     sync.Mutex
	named  map[int]string // the schema of every ID that any response has shown
	stored []schemas.Version
}

func raceUnderFaults(t *testing.T, spec sim.Spec) {
	d := sim.Start(t, spec)
	r := &race{t: t, d: d, named: map[int]string{}, http: &http.Client{Timeout: 20 * time.Second, Transport: &http.Transport{DialContext: d.Clients.DialContext}}}
	defer r.http.CloseIdleConnections()
	random := rand.New(rand.NewPCG(spec.Seed, 0))
	for range faultsPerRun {
		ctx, stop := context.WithCancel(t.Context())
		var clients sync.WaitGroup
		for range 4 {
			own := rand.New(rand.NewPCG(random.Uint64(), 0))
			clients.Go(func() {
				for i := 0; ctx.Err() == nil; i++ { // quickly while the fault strikes, and slowly while it lasts
					r.register(own)
					_ = backoff.Sleep(ctx, time.Duration(i*i)*time.Millisecond*time.Duration(1+own.IntN(20)))
				}
			})
		}
		time.Sleep(time.Duration(random.IntN(200)) * time.Millisecond)
		heal := strike(d, spec, random)
		time.Sleep(time.Duration(random.IntN(40_000)) * time.Millisecond)
		heal()
		time.Sleep(3 * time.Second)
		stop()
		clients.Wait()
		d.Settle()
	}
	require.NotEmpty(t, r.stored)
	for _, v := range r.stored {
		d.Await("an acknowledged version is served", func() bool { return r.verify(random, v) })
	}
	t.Logf("%d faults, %d registrations, %d IDs", faultsPerRun, r.next.Load(), len(r.named))
}

func strike(d *sim.Deployment, spec sim.Spec, random *rand.Rand) (heal func()) {
	g, other := d.Gateways[random.IntN(len(d.Gateways))], d.Gateways[random.IntN(len(d.Gateways))]
	switch kind := random.IntN(7); {
	case kind == 0:
		g.Kill()
	case kind == 1:
		g.Stop()
	case spec.Embedded:
		g.PowerOff(random, 50)
	case kind == 2:
		return g.Pause()
	case kind == 3:
		return d.Network.Cut(sim.IggyIP, g.IP) // its writes arrive, and their outcome is unknown
	case kind == 4:
		return d.Network.Slow(g.IP, sim.IggyIP, 20*time.Second) // its writes arrive after a takeover
	case kind == 5 && other != g:
		return d.Network.Cut(other.IP, g.IP)
	default:
		d.Network.Reset(g.IP, sim.IggyIP)
	}
	return g.Start
}

// call asks any gateway. The status is 0 if there was no response.
func (r *race) call(random *rand.Rand, method, path, body string) (status int, v schemas.Version) {
	g := r.d.Gateways[random.IntN(len(r.d.Gateways))]
	status, _ = request(r.http, method, fmt.Sprintf("http://%s:8081%s", g.IP, path), body, &v)
	if status == http.StatusOK && v.ID != 0 {
		r.mu.Lock()
		defer r.mu.Unlock()
		assert.Contains(r.t, []string{"", v.Text}, r.named[v.ID], "ID %d names two schemas", v.ID)
		r.named[v.ID] = v.Text
	}
	return status, v
}

func (r *race) register(random *rand.Rand) {
	n := r.next.Add(1)
	subject, text := fmt.Sprint("shared", n%3), fmt.Sprintf(`{"type":"int","label":"%d"}`, n)
	if n%4 == 0 {
		subject = fmt.Sprint("doomed", n)
	}
	status, v := r.call(random, "POST", "/subjects/"+subject+"/versions", fmt.Sprintf(`{"schema":%q}`, text))
	if status != http.StatusOK {
		assert.True(r.t, status == 0 || status >= http.StatusInternalServerError, "status %d", status)
		return
	}
	assert.Equal(r.t, text, v.Text)
	if r.verify(random, v); n%4 == 0 {
		r.call(random, "DELETE", "/subjects/"+subject, "")
		r.call(random, "DELETE", "/subjects/"+subject+"?permanent=true", "")
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	r.stored = append(r.stored, v)
}

// verify reports whether a gateway has responded. It must then have the version.
func (r *race) verify(random *rand.Rand, v schemas.Version) bool {
	status, got := r.call(random, "GET", fmt.Sprintf("/subjects/%s/versions/%d", v.Subject, v.Version), "")
	responded := status != 0 && status < http.StatusInternalServerError
	if responded {
		assert.Equal(r.t, v, got, "status %d", status)
	}
	return responded
}
