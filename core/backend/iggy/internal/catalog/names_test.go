package catalog

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/topicname"
)

func topicAt(path string) driver.Topic {
	stream, name, _ := strings.Cut(path, "/")
	return driver.Topic{Stream: stream, Name: name}
}

func TestPatterns(t *testing.T) {
	n, err := ParseNames("kafka", "own", "shop.*=shop/*, orders=shop/orders, shop.vip=crm/vip, eu-*-log = logs/eu *.v1, star=s/a*b")
	require.NoError(t, err)
	require.Equal(t, []string{"crm", "kafka", "logs", "s", "shop"}, n.Streams())
	for name, path := range map[string]string{
		"shop.carts": "shop/carts", "shop.a.b": "shop/a.b", "orders": "shop/orders", "shop.vip": "crm/vip", "eu-web-log": "logs/eu web.v1",
		"star": "s/a*b", "shop.": "kafka/shop.", "eu-log": "kafka/eu-log", "other": "kafka/other",
	} {
		require.Equal(t, topicAt(path), n.Locate(name))
		require.NoError(t, n.CheckNew(name))
		back, err := n.KafkaName(topicAt(path))
		require.NoError(t, err)
		require.Equal(t, name, back)
	}
	for path, reason := range map[string]string{
		"kafka/shop.carts": `maps this name to topic "carts" of stream "shop"`,
		"shop/vip":         `maps this name to topic "vip" of stream "crm"`,
		"shop/two words":   "not a valid Kafka topic name",
		"logs/us web.v1":   ErrNotMapped.Error(),
		"s/axb":            ErrNotMapped.Error(),
	} {
		_, err := n.KafkaName(topicAt(path))
		require.ErrorContains(t, err, reason, path)
	}
	require.EqualError(t, n.CheckNew("shop.orders"), `topic "orders" of stream "shop" has the Kafka name "orders"`)
	require.Equal(t, []string{"eu-*-log=logs/eu *.v1", "shop.vip=crm/vip", "star=s/a*b"},
		n.Unmatched([]driver.Topic{topicAt("shop/orders"), topicAt("logs/us web.v1"), topicAt("crm/eu web.v1")}))

	n, err = ParseNames("kafka", "own", "a*=s/a-long-prefix-*")
	require.NoError(t, err)
	require.True(t, n.Mapped())
	require.ErrorContains(t, n.CheckNew(strings.Repeat("a", topicname.MaxLength)), "at most 255 bytes")
}

func TestInvalidPatterns(t *testing.T) {
	for topicMap, want := range map[string]string{
		"shop.*=shop/orders":             "a pattern needs one *",
		"*.*=shop/*":                     "a pattern needs one *",
		"shop.*=*/*":                     "a pattern needs one *",
		"shop.*=shop/**":                 "a pattern needs one *",
		"shop/*=shop/*":                  `no Kafka topic can be named "shop/*"`,
		"a.*=own/*":                      "iggy.internal_stream",
		"shop.*=shop/*,shop.eu.*=eu/*":   `"shop.eu.*=eu/*": is ambiguous: "shop.*=shop/*" also matches Kafka topics such as "shop.eu.x"`,
		"shop.*=shop/*,*.log=logs/*":     `Kafka topics such as "shop.x.log"`,
		"shop.*=shop/*,eu.*=shop/eu-*":   `"shop.*=shop/*" also matches Iggy topics such as "eu-x"`,
		"shop.*=shop/*,shop.*=another/*": "is ambiguous",
	} {
		_, err := ParseNames("kafka", "own", topicMap)
		require.ErrorContains(t, err, want, topicMap)
	}
}

// Permissions are checked by name, so two names must never lead to one topic.
func requireOneToOne(t require.TestingT, topicMap, name string, at driver.Topic) {
	n, _ := ParseNames("k", "own", topicMap) // the valid entries apply
	if topicname.Check(name) == nil && n.CheckNew(name) == nil {
		back, err := n.KafkaName(n.Locate(name))
		require.NoError(t, err)
		require.Equal(t, name, back)
		require.Contains(t, n.Streams(), n.Locate(name).Stream)
	}
	if name, err := n.KafkaName(at); err == nil {
		require.Equal(t, at, n.Locate(name))
	}
}

func TestNamesAreOneToOne(t *testing.T) {
	entry := rapid.StringMatching(`[ab]{0,2}\*[ab]?=[ks]/[ab]{0,2}\*[ab]?|[ab]{1,3}=[ks]/[ab]{1,3}`)
	name := rapid.StringMatching(`[ab]{1,4}`)
	rapid.Check(t, func(t *rapid.T) {
		at := driver.Topic{Stream: rapid.SampledFrom([]string{"k", "s"}).Draw(t, "stream"), Name: name.Draw(t, "topic")}
		requireOneToOne(t, strings.Join(rapid.SliceOfN(entry, 0, 4).Draw(t, "map"), ","), name.Draw(t, "name"), at)
	})
}

func FuzzNames(f *testing.F) {
	f.Add("shop.*=shop/*,orders=shop/orders", "shop.orders", "shop/orders")
	f.Fuzz(func(t *testing.T, topicMap, name, path string) { requireOneToOne(t, topicMap, name, topicAt(path)) })
}
