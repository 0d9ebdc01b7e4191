package migration

import (
	"context"
	"fmt"
	"io"
	"log"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/replication/migrate/migratetest"
)

func TestMain(m *testing.M) {
	log.SetOutput(io.Discard) // the Iggy SDK logs each connection
	goleak.VerifyTestMain(m)
}

func start(t *testing.T, opts ...gatewaytest.Option) *migratetest.Side {
	return migratetest.Connect(t, gatewaytest.Start(t, append(opts, gatewaytest.Config(func(c *app.Config) {
		c.Storage.Compaction.Interval, c.Iggy.Compaction.Interval = 100*time.Millisecond, 100*time.Millisecond
	}))...))
}

func onIggy(t *testing.T) gatewaytest.Option {
	return gatewaytest.Iggy(iggytest.StandIn(t, iggytest.At(iggytest.V010)).Address(), "kafka")
}

// eachBackend runs a test with the embedded store and with the fake Iggy.
func eachBackend(t *testing.T, test func(t *testing.T, side *migratetest.Side)) {
	t.Parallel()
	t.Run("embedded", func(t *testing.T) { t.Parallel(); test(t, start(t)) })
	t.Run("iggy", func(t *testing.T) { t.Parallel(); test(t, start(t, onIggy(t))) })
}

// pair runs each operation as a new process would.
type pair struct {
	t              *testing.T
	source, target *migratetest.Side
	options        migrate.Options
	rate           int64
	progress       migrate.Progress // of follow
	tapFinish      bool             // tapped runs finish
}

func newPair(t *testing.T, source, target *migratetest.Side) *pair {
	return &pair{t: t, source: source, target: target, options: migrate.Options{Offsets: migrate.Translated, Timeout: migratetest.Patience}}
}

// orders returns a pair whose source has ten records in the topic orders.
func orders(t *testing.T, opts ...gatewaytest.Option) *pair {
	t.Parallel()
	p := newPair(t, start(t, opts...), start(t, opts...))
	p.source.Create(t, "orders", 1)
	p.source.Produce(t, migratetest.Numbered("orders", 0, 0, 10)...)
	return p
}

func with[T any](p *pair, target *kgo.Client, operation func(*migrate.Migration) (T, error)) (result T, err error) {
	m, err := migrate.New(p.source.Client, target, p.options)
	if err != nil {
		return result, err
	}
	defer m.Close()
	return operation(m)
}

func (p *pair) try() (*migrate.Summary, error) {
	return with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Summary, error) {
		return m.Run(p.t.Context(), migrate.RunOptions{})
	})
}

func (p *pair) run() *migrate.Summary {
	p.t.Helper()
	summary, err := p.try()
	require.NoError(p.t, err, "%+v", summary)
	return summary
}

// fail runs, and returns the findings of a run that is incomplete.
func (p *pair) fail() string {
	p.t.Helper()
	summary, err := p.try()
	require.ErrorIs(p.t, err, migrate.ErrIncomplete)
	return text(summary.Findings)
}

func text(findings []migrate.Finding) string {
	var lines []string
	for _, f := range findings {
		lines = append(lines, fmt.Sprintf("%s: %s: %s", f.Severity, f.Subject, f.Message))
	}
	return strings.Join(lines, "\n")
}

// follow starts a run that follows. wait returns its error; stop ends it first.
func (p *pair) follow() (wait func() error, stop func()) {
	ctx, cancel := context.WithCancel(p.t.Context())
	done := make(chan struct{})
	var err error
	go func() {
		defer close(done)
		_, err = with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Summary, error) {
			if p.options.Gateway != nil {
				m.HasReplica(ctx) // as a gateway does, which takes over only from a claim that it has read
			}
			return m.Run(ctx, migrate.RunOptions{Follow: true, Progress: &p.progress, Rate: p.rate, Interval: 30 * time.Millisecond})
		})
	}()
	wait = func() error { <-done; return err }
	p.t.Cleanup(func() { <-done })
	return wait, cancel
}

func (p *pair) finish() (*migrate.Summary, error) {
	return with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Summary, error) {
		return m.Finish(p.t.Context(), migrate.RunOptions{})
	})
}

func (p *pair) plan() *migrate.Plan {
	plan, err := with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Plan, error) { return m.Plan(p.t.Context(), false) })
	require.NoError(p.t, err)
	return plan
}

func (p *pair) status() *migrate.Status {
	status, err := with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Status, error) { return m.Status(p.t.Context(), 0) })
	require.NoError(p.t, err)
	return status
}

func (p *pair) verify() (*migrate.Verification, error) {
	return with(p, p.target.Client, func(m *migrate.Migration) (*migrate.Verification, error) {
		return m.Verify(p.t.Context(), new(atomic.Int64))
	})
}

func (p *pair) translate(offsets []migrate.Translation) error {
	_, err := with(p, p.target.Client, func(m *migrate.Migration) (int, error) { return 0, m.Translate(p.t.Context(), offsets) })
	return err
}

// requireExactMap translates every offset of a partition, up to end.
func (p *pair) requireExactMap(topic string, end int64) {
	var offsets []migrate.Translation
	for offset := range end + 1 {
		offsets = append(offsets, migrate.Translation{Topic: topic, Source: offset})
	}
	require.NoError(p.t, p.translate(offsets))
	source, target := p.source.Read(p.t, topic)[0], p.target.Read(p.t, topic)[0]
	for _, o := range offsets {
		require.Len(p.t, target.From(o.Target), len(source.From(o.Source)), "%+v", o)
	}
}
