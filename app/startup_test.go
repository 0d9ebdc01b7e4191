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

func TestWrongStartupTopics(t *testing.T) {
	t.Parallel()
	for entries, want := range map[string]string{
		`[a, b]`:                                           "startup_topics: is a section",
		`{a.v1: {partitions: 1}}`:                          "a name with a dot belongs in its entry's key name",
		`{a.v1: {}}`:                                       "a name with a dot belongs in its entry's key name",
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
