//go:build synctests

package replica

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/test/sim"
	"github.com/iggykafka/gateway/internal/util/network"
)

// scene is a source with the embedded store, and the gateways of its replica.
type scene struct {
	*sim.Deployment
	t        *testing.T
	source   *sim.Gateway
	replicas []*sim.Gateway
	replica  *sim.Gateway // the first of them
	log      *lines
}

type lines struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

// newScene starts the source, which has the topics orders and drill. The replica is configured, but not started.
func newScene(t *testing.T, spec sim.Spec) *scene {
	s := &scene{t: t, log: new(lines)}
	spec.Log = io.MultiWriter(s.log, t.Output())
	spec.Configure = func(c *app.Config) {
		c.Admin.Listen, c.Groups.Coordinator, c.Topics.AutoCreate = fmt.Sprintf("10.0.1.%d:9644", c.NodeID), "durable", false
	}
	s.Deployment = sim.New(t, spec)
	s.source = s.addEmbedded()
	for range max(spec.Gateways, 1) {
		g := s.Add()
		g.Config.Replica.Source = []string{s.source.Address()}
		s.replicas = append(s.replicas, g)
	}
	s.replica = s.replicas[0]
	s.start(s.source)
	s.must(s.source, "topics create orders drill --partitions 3")
	return s
}

// embedded runs a test with a replica that has the embedded store.
func embedded(t *testing.T, test func(*testing.T, *scene)) {
	sim.Run(t, func(t *testing.T) { test(t, newScene(t, sim.Spec{Embedded: true})) })
}

func (s *scene) addEmbedded() *sim.Gateway {
	g := s.Add()
	c := &g.Config
	c.Storage.Backend, c.Storage.Dir, c.Iggy.Standby, c.ScaleOut.Enabled = "embedded", "/data", false, false
	return g
}

func (s *scene) start(g *sim.Gateway) {
	s.t.Helper()
	g.Start()
	s.Await(g.String()+" to be ready", func() bool { code, _ := s.get(g, "/readyz"); return code == http.StatusOK })
}

func (s *scene) restart(g *sim.Gateway) {
	g.Stop()
	s.start(g)
}

// get returns 0 if the admin listener does not respond.
func (s *scene) get(g *sim.Gateway, path string) (code int, body string) {
	client := http.Client{Timeout: time.Minute, Transport: &http.Transport{DialContext: s.Clients.DialContext, DisableKeepAlives: true}}
	response, err := client.Get("http://" + netip.AddrPortFrom(g.IP, 9644).String() + path)
	if err != nil {
		return 0, err.Error()
	}
	defer response.Body.Close()
	text, _ := io.ReadAll(response.Body)
	return response.StatusCode, string(text)
}

func (s *scene) metrics(g *sim.Gateway) string {
	_, text := s.get(g, "/metrics")
	return text
}

// run executes a command, and returns both its outputs.
func (s *scene) run(ctx context.Context, command string) (string, error) {
	out := new(lines)
	err := cli.Run(network.With(ctx, s.Clients), strings.Fields(command), nil, out, out)
	return out.String(), err
}

func (s *scene) must(g *sim.Gateway, command string) string {
	s.t.Helper()
	out, err := s.run(s.t.Context(), command+" -b "+g.Address())
	require.NoError(s.t, err, "%s: %s", command, out)
	return out
}

func (s *scene) sides() string {
	return " --from " + s.source.Address() + " --to " + s.replica.Address()
}

func (s *scene) migrate(command string) string {
	s.t.Helper()
	out, err := s.run(s.t.Context(), "migrate "+command+s.sides())
	require.NoError(s.t, err, "%s: %s", command, out)
	return out
}

// background starts a command. stop interrupts it, and returns its error.
func (s *scene) background(command string) (exited <-chan struct{}, stop func() error) {
	ctx, cancel := context.WithCancel(s.t.Context())
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		_, err = s.run(ctx, command)
	}()
	stop = func() error {
		cancel()
		<-done
		return err
	}
	s.t.Cleanup(func() { _ = stop() })
	return done, stop
}

// awaitStatus returns the first status that fits.
func (s *scene) awaitStatus(g *sim.Gateway, what string, fits func(replicastatus.Status) bool) (status replicastatus.Status) {
	s.t.Helper()
	defer func() { s.t.Logf("the status of %v: %+v", g, status) }()
	s.Await(what, func() bool {
		code, body := s.get(g, "/replicaz")
		if status = (replicastatus.Status{}); json.Unmarshal([]byte(body), &status) != nil {
			return false
		}
		require.Equal(s.t, status.Healthy(), code == http.StatusOK)
		return fits(status)
	})
	return status
}

func (s *scene) awaitState(g *sim.Gateway, state replicastatus.State) replicastatus.Status {
	s.t.Helper()
	return s.awaitStatus(g, "the state "+string(state), func(status replicastatus.Status) bool { return status.State == state && status.Healthy() })
}

func (s *scene) awaitError(g *sim.Gateway, text string) replicastatus.Status {
	s.t.Helper()
	return s.awaitStatus(g, text, func(status replicastatus.Status) bool {
		return slices.ContainsFunc(status.Problems, func(p replicastatus.Problem) bool { return p.Error && strings.Contains(p.Message, text) })
	})
}

// awaitCopied waits until a replica reports that it has what its source has now.
func (s *scene) awaitCopied(g *sim.Gateway) replicastatus.Status {
	s.t.Helper()
	now := time.Now()
	return s.awaitStatus(g, "the copy", func(status replicastatus.Status) bool {
		return status.State == replicastatus.Following && status.Healthy() && status.Commits.After(now) &&
			!slices.ContainsFunc(status.Mirrors, func(m replicastatus.Mirror) bool { return !m.Complete.After(now) })
	})
}

// produce writes a value to each partition.
func (s *scene) produce(g *sim.Gateway, topic, value string) {
	s.t.Helper()
	for partition := range int32(3) {
		s.write(g, topic, partition, value)
	}
}

func (s *scene) write(g *sim.Gateway, topic string, partition int32, values ...string) {
	s.t.Helper()
	client := s.Client(kgo.SeedBrokers(g.Address()), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordDeliveryTimeout(5*time.Minute))
	defer client.Close()
	for _, value := range values {
		record := &kgo.Record{Topic: topic, Partition: partition, Key: []byte("key"), Value: []byte(value), Headers: []kgo.RecordHeader{{Key: "name", Value: []byte("value")}}}
		require.NoError(s.t, client.ProduceSync(s.t.Context(), record).FirstErr())
	}
}

// records returns the partitions, offsets and values of a topic, in order.
func (s *scene) records(g *sim.Gateway, topic string) []string {
	s.t.Helper()
	client := s.Client(kgo.SeedBrokers(g.Address()), kgo.ConsumeTopics(topic))
	defer client.Close()
	var count int64
	s.Await("the end offsets", func() bool {
		ends, err := kadm.NewClient(client).ListEndOffsets(s.t.Context(), topic)
		count = 0
		ends.Each(func(end kadm.ListedOffset) { count += end.Offset })
		return err == nil && ends.Error() == nil
	})
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Minute)
	defer cancel()
	var all []string
	for int64(len(all)) < count {
		client.PollFetches(ctx).EachRecord(func(r *kgo.Record) { all = append(all, fmt.Sprintf("%d/%d/%s", r.Partition, r.Offset, r.Value)) })
		require.NoError(s.t, ctx.Err())
	}
	slices.Sort(all)
	return all
}

func (s *scene) requireEqual(a, b *sim.Gateway, topic string) {
	s.t.Helper()
	require.NotEmpty(s.t, s.records(a, topic))
	require.Equal(s.t, s.records(a, topic), s.records(b, topic))
}

func mirrorsOf(status replicastatus.Status) (names []string) {
	for _, m := range status.Mirrors {
		names = append(names, m.Topic)
	}
	return names
}
