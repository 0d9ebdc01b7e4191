package plugins

import (
	"context"
	"errors"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/goleak"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/core/security"
)

func TestMain(m *testing.M) {
	// Sarama's metrics library never stops its ticker.
	goleak.VerifyTestMain(m, goleak.IgnoreAnyFunction("github.com/rcrowley/go-metrics.(*meterArbiter).tick"))
}

// timeout only ends tests that would otherwise hang.
const timeout = time.Minute

func newClient(t *testing.T, addr string, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(addr), kgo.MetadataMinAge(10*time.Millisecond))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func createTopics(t *testing.T, addr string, topics ...string) {
	t.Helper()
	created, err := kadm.NewClient(newClient(t, addr)).CreateTopics(t.Context(), 1, 1, nil, topics...)
	require.NoError(t, errors.Join(err, created.Error()))
}

// produce sends the records as one batch. The client must use kgo.ManualFlushing.
func produce(t *testing.T, client *kgo.Client, topic string, records ...*kgo.Record) error {
	t.Helper()
	results := make(chan error, len(records))
	for _, r := range records {
		r.Topic = topic
		client.Produce(t.Context(), r, func(_ *kgo.Record, err error) { results <- err })
	}
	require.NoError(t, client.Flush(t.Context()))
	return <-results
}

func values(texts ...string) (records []*kgo.Record) {
	for _, text := range texts {
		records = append(records, kgo.StringRecord(text))
	}
	return records
}

// consume returns the first n records of a topic.
func consume(t *testing.T, addr, topic string, n int, opts ...kgo.Opt) (records []*kgo.Record) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), timeout)
	defer cancel()
	client := newClient(t, addr, append([]kgo.Opt{kgo.ConsumeTopics(topic)}, opts...)...)
	for len(records) < n {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		records = append(records, fetches.Records()...)
	}
	return records
}

// captureLog returns the option that sends the gateway's warnings and errors to the result.
func captureLog() (fx.Option, *observer.ObservedLogs) {
	core, logs := observer.New(zap.WarnLevel)
	return fx.Decorate(func() *zap.Logger { return zap.New(core) }), logs
}

// closeReason waits until the gateway has closed a connection, and returns the logged fields.
func closeReason(t *testing.T, logs *observer.ObservedLogs) map[string]any {
	t.Helper()
	closed := func() []observer.LoggedEntry { return logs.FilterMessage("connection closed").All() }
	require.Eventually(t, func() bool { return len(closed()) > 0 }, timeout, time.Millisecond)
	return closed()[0].ContextMap()
}

// events is a list that plugins append to.
type events struct {
	mu   sync.Mutex
	list []string
}

func (e *events) add(event string) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.list = append(e.list, event)
}

func (e *events) all() []string {
	e.mu.Lock()
	defer e.mu.Unlock()
	return slices.Clone(e.list)
}

// denying is an authorizer that allows everything but reading or writing one resource, or
// describing it if it is a group.
type denying string

func (d denying) Authorize(_ context.Context, _ security.Requester, op kmsg.ACLOperation, on security.Resource) bool {
	return on.Name != string(d) || on.Type == kmsg.ACLResourceTypeTopic && op != kmsg.ACLOperationWrite && op != kmsg.ACLOperationRead
}

func (denying) AuthorizeAny(context.Context, security.Requester, kmsg.ACLOperation, kmsg.ACLResourceType) bool {
	return true
}
