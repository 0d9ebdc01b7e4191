package app

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestStartupTopicsFromAllSources(t *testing.T) {
	t.Parallel()
	l, err := load(write(t, `
startup_topics:
  order-events:
    configs: {retention.ms: 7d, cleanup.policy: "compact,delete"}
  audit: {}
  bare:
  empty: {configs: {}}
  commented:
    configs:
    # retention.ms: 1d
  prices: {name: shop.prices.v1, configs: [retention.bytes=1GiB]}
`), []string{
		"KAFKA_GATEWAY_STARTUP_TOPICS__ORDER_EVENTS__PARTITIONS=3",
		"KAFKA_GATEWAY_STARTUP_TOPICS__JOBS__CONFIGS=retention.ms=1h,cleanup.policy=delete",
	}, map[string]string{"startup_topics.Flagged.partitions": "2"})
	require.NoError(t, err)
	require.Equal(t, StartupTopics{
		"order-events": {Partitions: 3, Configs: []string{"retention.ms=7d", "cleanup.policy=compact,delete"}},
		"empty":        {}, "commented": {},
		"audit": {}, "bare": {}, "Flagged": {Partitions: 2},
		"prices": {Name: "shop.prices.v1", Configs: []string{"retention.bytes=1GiB"}},
		"jobs":   {Configs: []string{"retention.ms=1h", "cleanup.policy=delete"}},
	}, l.StartupTopics)
}

func TestStartupTopicsWithDots(t *testing.T) {
	t.Parallel()
	l, err := load(write(t, `
startup_topics:
  shop.orders: {partitions: 3, configs: {retention.ms: 7d}}
  shop.name.v1:
  shop.partitions: {partitions: 2}
  flat.partitions: 4
  flat.configs.retention.ms: 1d
`), []string{"KAFKA_GATEWAY_STARTUP_TOPICS__SHOP_ORDERS__PARTITIONS=5"}, nil)
	require.NoError(t, err)
	require.Equal(t, StartupTopics{
		"shop_orders":     {Name: "shop.orders", Partitions: 5, Configs: []string{"retention.ms=7d"}},
		"shop_name_v1":    {Name: "shop.name.v1"},
		"shop_partitions": {Name: "shop.partitions", Partitions: 2},
		"flat":            {Partitions: 4, Configs: []string{"retention.ms=1d"}},
	}, l.StartupTopics)
}

func TestStartupTopicsFromVariables(t *testing.T) {
	t.Parallel()
	const prefix = "KAFKA_GATEWAY_STARTUP_TOPICS__"
	environ := []string{
		prefix + "OrderEvents__PARTITIONS=3", prefix + "OrderEvents__CONFIGS=retention.ms=1", prefix + "JOBS__PARTITIONS=1",
		prefix + "Named__NAME=Named", prefix + "InFile__PARTITIONS=1",
	}
	l, err := load(write(t, "startup_topics: {InFile: {partitions: 2}}"), environ, nil)
	require.NoError(t, err)
	findings := l.lowerCasedTopics(environ)
	require.Len(t, findings, 1)
	require.Equal(t, "set "+prefix+"OrderEvents__NAME=OrderEvents", findings[0].Remedy)
	require.Contains(t, kafkaVariables([]string{"KAFKA_CREATE_TOPICS=a:1:1"})[0].Remedy, "startup_topics")
}

func TestWrongStartupTopics(t *testing.T) {
	t.Parallel()
	for entries, want := range map[string]string{
		`[a, b]`:                                           "startup_topics: is a section",
		`{a.v1: {partition: 1}}`:                           "startup_topics.a_v1.partition: unknown key",
		`{a.v1: {name: b}}`:                                "startup_topics.a.v1.name: the entry has a dot",
		`{a.v1: {}, a_v1: {partitions: 2}}`:                "startup_topics.a_v1: collides with a.v1",
		`{a: {name: "a b"}}`:                               "startup_topics.a.name: ",
		`{__consumer_offsets: {}}`:                         "is an internal topic",
		`{a_b: {}, b: {name: a.b}}`:                        "a.b collides with the topic of startup_topics.a_b",
		`{a: {partitions: -1}}`:                            "startup_topics.a.partitions: -1 is out of range",
		`{a: {configs: {retention: 1}}}`:                   "startup_topics.a.configs: Unknown topic config name: retention",
		`{a: {configs: {retention.ms: 1x}}}`:               "startup_topics.a.configs: retention.ms: ",
		`{a: {configs: {cleanup.policy: [delete]}}}`:       "needs one value",
		`{a: {configs: "cleanup.policy=compact,delete"}}`:  `"delete" is not name=value`,
		`{a: {configs: [retention.ms=1, retention.ms=2]}}`: "retention.ms is set twice",
	} {
		_, found := faults(t, "startup_topics: "+entries, nil, nil)
		require.Len(t, found, 1, entries)
		require.Contains(t, found[0], want, entries)
	}
}

func TestRackIsLimited(t *testing.T) {
	t.Parallel()
	_, found := faults(t, "rack: "+strings.Repeat("r", 256), nil, nil)
	require.Contains(t, found[0], "rack: is longer than 255 bytes")
}
