package storedconfigs

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/telemetry"
	"github.com/iggykafka/gateway/core/topicadmin"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const (
	sessionTimeout    = "consumer.session.timeout.ms"
	heartbeatInterval = "consumer.heartbeat.interval.ms"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const (
	group   = kmsg.ConfigResourceTypeGroupConfig
	metrics = kmsg.ConfigResourceTypeClientMetrics
)

// entries is a backend that has nothing else. It stores a change and then returns err.
type entries struct {
	backend.Backend
	kinds map[string]map[string][]byte
	err   error
}

func (e *entries) Entries(_ context.Context, kind string) (map[string][]byte, error) {
	return e.kinds[kind], nil
}

func (e *entries) ChangeEntries(_ context.Context, kind string, changes map[string][]byte) error {
	for name, value := range changes {
		if e.kinds[kind][name] = value; value == nil {
			delete(e.kinds[kind], name)
		}
	}
	if changes == nil {
		return nil
	}
	return e.err
}

func newStore(t *testing.T) (*Store, *entries) {
	catalog, err := topicconfig.NewCatalog(nil)
	require.NoError(t, err)
	b := &entries{kinds: map[string]map[string][]byte{format.KindGroupConfigs: {}, format.KindClientMetrics: {}}}
	s := New(Deps{Backend: b, Catalog: catalog, Telemetry: telemetry.New(telemetry.DefaultConfig(), time.Now)})
	t.Cleanup(s.Close)
	return s, b
}

func set(kind kmsg.ConfigResourceType, name, config, value string) topicadmin.Edit {
	return topicadmin.Edit{Type: kind, Name: name, Changes: []topicconfig.Change{{Name: config, Value: value}}}
}

func TestInvalidEditsChangeNothing(t *testing.T) {
	s, b := newStore(t)
	for _, c := range []struct {
		edit topicadmin.Edit
		want *kerr.Error
	}{
		{set(group, "", sessionTimeout, "50000"), kerr.InvalidRequest},
		{set(group, strings.Repeat("g", maxName+1), sessionTimeout, "50000"), kerr.InvalidRequest},
		{set(group, "g", sessionTimeout, "60001"), kerr.InvalidConfig},
		{set(group, "g", heartbeatInterval, "0"), kerr.InvalidConfig},
		{set(group, "g", "absent.timeout.ms", "50000"), kerr.InvalidConfig},
		{set(metrics, "m", "interval.ms", "99"), kerr.InvalidRequest},
		{set(metrics, "m", "metrics", strings.Repeat("m", maxValue+1)), kerr.InvalidConfig},
		{set(metrics, "m", "match", "client_id=a)|(b"), kerr.InvalidConfig},
		{set(metrics, "m", "match", "client_id=a{1000}b{1000}c{1000}"), kerr.InvalidConfig},
		{set(metrics, "m", "match", "client_id"), kerr.InvalidConfig},
		{set(kmsg.ConfigResourceTypeBroker, "", "log.segment.bytes", "5"), kerr.InvalidRequest},
		{set(kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", "2"), kerr.InvalidConfig},
	} {
		require.Equal(t, c.want.Code, s.Alter(t.Context(), c.edit).Code, "%.100v", c.edit)
	}
	edit := set(group, "g", sessionTimeout, "50000")
	edit.ValidateOnly = true
	require.True(t, s.Alter(t.Context(), edit).OK())
	require.Empty(t, b.kinds[format.KindGroupConfigs])
	require.Empty(t, b.kinds[format.KindClientMetrics])
	require.False(t, s.Dynamic("log.retention.ms"), "the backend cannot apply topic defaults")
}

func TestStoredTimeoutsFollowChangedDefaults(t *testing.T) {
	s, b := newStore(t)
	require.True(t, s.Alter(t.Context(), set(group, "g", heartbeatInterval, "15000")).OK())
	_, heartbeat := s.ConsumerTimeouts("g")
	require.Equal(t, 15*time.Second, heartbeat)

	restarted := New(Deps{
		Backend: b, Catalog: s.broker.catalog, Telemetry: telemetry.New(telemetry.DefaultConfig(), time.Now),
		Groups: coordinator.Config{ConsumerSessionTimeout: 10 * time.Second},
	})
	t.Cleanup(restarted.Close)
	require.NoError(t, restarted.Load(t.Context()))
	_, heartbeat = restarted.ConsumerTimeouts("g")
	require.Zero(t, heartbeat, "every member would expire between two heartbeats")
}

func TestResourcesAreLimited(t *testing.T) {
	s, _ := newStore(t)
	for i := range maxSubscriptions {
		require.True(t, s.Alter(t.Context(), set(metrics, fmt.Sprint(i), "metrics", "a")).OK())
	}
	require.Equal(t, kerr.PolicyViolation.Code, s.Alter(t.Context(), set(metrics, "more", "metrics", "a")).Code)
	require.True(t, s.Alter(t.Context(), set(metrics, "0", "metrics", "b")).OK())
	require.True(t, s.Alter(t.Context(), topicadmin.Edit{Type: metrics, Name: "0", Replace: true}).OK())
	require.True(t, s.Alter(t.Context(), set(metrics, "more", "metrics", "a")).OK())
}

func TestAChangeWithAnUnknownOutcomeIsReadBack(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, b := newStore(t)
		b.err = backend.ErrOutcomeUnknown
		require.Equal(t, kerr.RequestTimedOut.Code, s.Alter(t.Context(), set(group, "g", sessionTimeout, " 50000")).Code)
		synctest.Wait()
		session, _ := s.ConsumerTimeouts("g")
		require.Equal(t, 50*time.Second, session)
		require.JSONEq(t, `{"consumer.session.timeout.ms":"50000"}`, string(b.kinds[format.KindGroupConfigs]["g"]))
	})
}

func TestANewerFormatStopsTheStart(t *testing.T) {
	s, b := newStore(t)
	b.kinds[format.KindClientMetrics]["m"] = []byte("v2:{}")
	require.ErrorIs(t, s.Load(t.Context()), format.ErrNewer)
}

func FuzzMatch(f *testing.F) {
	f.Add("client_id=a.*,client_source_port=1|2")
	f.Add(`client_id=\Qa`)
	f.Fuzz(func(t *testing.T, match string) {
		rule, fault := ruleOf(configs{"match": match}, time.Minute)
		require.True(t, !fault.OK() || match == "" || len(rule.Match) > 0)
	})
}

func TestMinInsyncReplicasOfALargerCluster(t *testing.T) {
	s, _ := newStore(t)
	edit := set(kmsg.ConfigResourceTypeBroker, "", "min.insync.replicas", "2")
	require.Contains(t, *s.Alter(t.Context(), edit).Message, "topics.accept_any_replication_factor")

	lenient := s.broker
	lenient.topics.AcceptAnyReplicationFactor = true
	stored, err := lenient.apply(topicconfig.Defaults{}, edit)
	require.NoError(t, err)
	_, err = s.broker.apply(stored, set(kmsg.ConfigResourceTypeBroker, "", "log.retention.ms", "1000"))
	require.NoError(t, err, "the stored value does not block other changes once the setting is off")
}
