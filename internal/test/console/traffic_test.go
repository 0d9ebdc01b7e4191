package console

import (
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/scaleout/peer/peertest"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// nodesOf returns a function for the options of each of several gateways on one Iggy server.
func nodesOf(t *testing.T, address string) func(id int32) fx.Option {
	secret := filepath.Join(t.TempDir(), "secret")
	require.NoError(t, os.WriteFile(secret, []byte(peertest.Secret), 0o600))
	return func(id int32) fx.Option {
		return gatewaytest.Config(func(c *app.Config) {
			c.Storage.Backend, c.Iggy.Address, c.Iggy.Username, c.Iggy.Password = "iggy", address, iggytest.Username, iggytest.Password
			c.NodeID, c.ScaleOut.Enabled, c.ScaleOut.SecretFile, c.Iggy.LeaseTime, c.Iggy.RequestTimeout = id, true, secret, time.Hour, time.Minute
		})
	}
}

// createOnTwo creates a topic of which each of two gateways leads one partition.
func (g running) createOnTwo(t *testing.T, topic string) {
	require.Eventually(t, func() bool {
		brokers, _ := g.admin.ListBrokers(t.Context())
		return len(brokers) == 2
	}, time.Minute, 10*time.Millisecond)
	g.create(t, topic, 2)
	require.Eventually(t, func() bool {
		m, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &topic}}}).RequestWith(t.Context(), g.client)
		return err == nil && len(m.Topics[0].Partitions) == 2 && m.Topics[0].Partitions[0].Leader+m.Topics[0].Partitions[1].Leader == 1+2
	}, time.Minute, 10*time.Millisecond)
}

func TestTrafficAndLagOfTopics(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	list := pageOf(t, s, "/console/topics?sort=-bytes_in")
	require.Equal(t, []string{"clickstream", "orders", "payments"}, matches(`topic\?name=([^"]*)`, list)[:3])
	require.Regexp(t, `orders\.dead-letter 1 8.7 KiB 0/s 0 B/s 0/s 0 B/s`, words(pageOf(t, s, "/console/topics")))
	topic := pageOf(t, s, "/console/topic?name=orders")
	rate := matches(` orders 12 \d+ MiB (\d+)/s`, words(list))[0]
	require.Contains(t, words(topic), rate+" records per second in")
	require.Len(t, strings.Fields(matches(`<polyline points="([^"]*)"`, topic)[1]), 60)
	require.Contains(t, words(topic), "nightly-export 379,920 unknown billing 37", "without billing's lag in payments")
	require.NotContains(t, list+topic, "summed")
}

func TestATopicShowsTheLagOfShareGroups(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "jobs", 1, numberedRecords("jobs", 0, 4)...)
	g.create(t, "other", 1)
	for group, topic := range map[string]string{"workers": "jobs", "others": "other"} {
		_, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: group, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 2}}},
		}}).RequestWith(t.Context(), g.client)
		require.NoError(t, err)
	}
	page := words(g.page(t, "topic?name=jobs"))
	require.Contains(t, page, "workers share 3")
	require.NotContains(t, page, "others")
}

func TestAnUnknownShareOfTrafficIsNamed(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := sharedSources(t, 1)
		s.Traffic = demoTraffic(t, s.Store)
		for _, path := range []string{"/console/topics", "/console/topic?name=orders"} {
			page := words(pageOf(t, s, path))
			require.Contains(t, page, "the share of gateways 2, 3 is unknown", path)
			require.Regexp(t, `≥ \d{3}`, page, path)
		}
	})
}

func TestRateAndPeakAreApartBeforeTheFirstChart(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "orders", 1)
	// On a slow machine, the gateway may already have the samples for a chart.
	require.Regexp(t, `(<br>|</svg>)<span>peak`, g.page(t, "topic?name=orders"))
}

func TestTrafficIsSummedOverGateways(t *testing.T) {
	t.Parallel()
	node := nodesOf(t, iggytest.StandIn(t).Address())
	var meters [2]*traffic.Meter
	gateways := []running{run(t, node(1), fx.Populate(&meters[0])), run(t, node(2), fx.Populate(&meters[1]))}
	gateways[0].createOnTwo(t, "orders")
	for range 12 { // so that rates are per minute
		meters[0].Sample(t.Context())
	}
	records := numberedRecords("orders", 0, 89)
	for _, r := range records[:30] {
		r.Partition = 1
	}
	require.NoError(t, gateways[0].client.ProduceSync(t.Context(), records...).FirstErr())
	for i, m := range meters {
		m.Sample(t.Context())
		require.Contains(t, []int64{30, 60}, m.Totals(t.Context())[0].RecordsIn, "gateway %d", i+1)
	}
	for _, g := range gateways {
		require.EventuallyWithT(t, func(c *assert.CollectT) { // on a busy machine, a gateway may respond too late
			require.Regexp(c, `B 1.50/s .* summed over the gateways`, words(g.page(t, "topics")))
			require.Contains(c, words(g.page(t, "topic?name=orders")), "Traffic 1.50 records per second in")
		}, time.Minute, 10*time.Millisecond)
	}
}

func TestTrafficNeedsDescribe(t *testing.T) {
	t.Parallel()
	var meter *traffic.Meter
	g := runWithLogin(t, fx.Populate(&meter))
	for range 12 {
		meter.Sample(t.Context())
	}
	g.create(t, "orders", 1, numberedRecords("orders", 0, 29)...)
	g.create(t, "payroll", 1, numberedRecords("payroll", 0, 89)...)
	g.allow(t, "alice", kadm.NewACLs().Topics("orders"), kadm.OpDescribe)
	meter.Sample(t.Context())
	recordsIn := func(user string) []string {
		return matches(`(\d\.\d\d)/s`, g.as(t, user, "/console/topics?sort=-records_in", http.StatusOK))
	}
	require.Equal(t, []string{"1.50", "0.50"}, recordsIn("root"))
	require.Equal(t, []string{"0.50"}, recordsIn("alice"))
	require.Contains(t, words(g.as(t, "alice", "/console/topic?name=orders", http.StatusOK)), "0.50 records per second in")
	require.NotContains(t, g.as(t, "alice", "/console/topic?name=payroll", http.StatusForbidden), "per second")
}

// No page says "1 groups", and no template can.
func TestOneOfEverything(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	store := &demoStore{bounds: map[backend.Partition]backend.Bounds{}, commits: map[string]map[backend.Partition]backend.CommittedOffset{}}
	store.add(t, "orders", 1, 1, nil)
	store.commit("billing", "orders", "", func(int64) int64 { return 1 }, demoNow)
	s.Store, s.Groups = store, groupsOf([]coordinator.Description{
		{Group: "billing", State: coordinator.Stable, Members: make([]coordinator.MemberDescription, 1)},
	}, func(string) []coordinator.Rebalance { return nil })
	require.Contains(t, words(pageOf(t, s, "/console/")), "1 topic 1 partition 1 group 1 member ")
	require.Contains(t, words(pageOf(t, s, "/console/topic?name=orders")), "1 partition 217 B stored 1 record ")

	templates, err := filepath.Glob("../../../admin/console/pages/*.html")
	require.NoError(t, err)
	require.NotEmpty(t, templates)
	fixedPlural := regexp.MustCompile(`\{\{(count|len) [^}]*\}\}(\{\{end\}\})?(</strong> <span>| )([a-z]+ )?[a-z]{2,}s\b`)
	for _, file := range templates {
		text, err := os.ReadFile(file)
		require.NoError(t, err)
		require.Empty(t, fixedPlural.FindAllString(string(text), -1), "%s: use plural or noun", file)
	}
}
