package apache

import (
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestTopicMapForms(t *testing.T) {
	want := TopicMap{DefaultStream: "events", Topics: map[string]Target{"orders": {"billing", "orders_v2"}, "shop.carts": {"café", "carts, 2026"}}}
	got, err := ReadTopicMap("testdata/topic-map.toml")
	require.NoError(t, err)
	require.Equal(t, want, got)

	got, err = parseTopicMap([]byte("\ufeffdefault_stream = 'events'\r\n[topics]\r\norders = {stream = 'billing', topic = 'orders_v2'}\r\n" +
		"'shop.carts'.stream = 'café'\r\n'shop.carts'.topic = 'carts, 2026'"))
	require.NoError(t, err)
	require.Equal(t, want, got)
}

func TestInvalidTopicMaps(t *testing.T) {
	const head = "default_stream = 'k'\n"
	for text, want := range map[string]string{
		"":                                "default_stream is missing or empty",
		"default_stream = ' k'":           `default_stream " k" begins or ends with a space`,
		"default_stream =\u00a0'k'":       "no-break space",
		"default_stream = k":              "line 1: ",
		head + "[topics.a]\nstream = 's'": `[topics."a"]: topic is missing or empty`,
		head + "[topics.a]\nsteam = 's'":  `line 3: unknown key "topics.a.steam"`,
		head + "[topics.a]\nstream = 1":   "line 3: ",
		head + "[topics.a]\n[topics.a]":   "already exists",
		head + "[topics.shop.carts]\nstream = 's'\ntopic = 't'": `[topics."NAME"], with the quotes`,
	} {
		_, err := parseTopicMap([]byte(text))
		require.ErrorContains(t, err, want, text)
	}
}

func FuzzTopicMap(f *testing.F) {
	f.Add([]byte("default_stream = 'k'\n[topics.a]\nstream = 's'\ntopic = 't'"))
	f.Fuzz(func(t *testing.T, content []byte) {
		if m, err := parseTopicMap(content); err == nil {
			require.NotEmpty(t, m.DefaultStream)
			for _, at := range m.Topics {
				require.NotEmpty(t, at.Stream)
				require.NotEmpty(t, at.Topic)
			}
		}
	})
}
