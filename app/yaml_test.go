package app

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
)

// YAML parses text that looks like a number, a boolean or a date as that type, and loses the text
// as written.
func TestTextIsAsWritten(t *testing.T) {
	t.Parallel()
	for _, text := range []string{
		"012345", "1_000", "1e3", "1.10", "0x10", "0o17", "0b11", "+7", "-0", "99999999999999999999", ".5", ".inf", "NaN",
		"yes", "No", "on", "True", "FALSE", "2024-01-02", "2024-01-02T03:04:05Z", "190:20:30", "word", "two words", "a:b#c",
	} {
		l, err := load(write(t, fmt.Sprintf(`
iggy: {username: %[1]s, password: %[1]s}
sasl.oauthbearer: {expected_audience: %[1]s, required_scope: [a, %[1]s]}
tls: &files {certificate: %[1]s}
listeners:
  other: {listen: "127.0.0.1:0", client_ca: %[1]s, <<: *files}
`, text)), nil, nil)
		require.NoError(t, err, text)
		require.Equal(t, text, l.Iggy.Username)
		require.Equal(t, text, l.Iggy.Password)
		require.Equal(t, []string{text}, l.SASL.OAuthBearer.Audience)
		require.Equal(t, []string{"a", text}, l.SASL.OAuthBearer.Scope)
		require.Equal(t, text, l.TLS.Certificate)
		require.Equal(t, text, l.Server.Listeners["other"].ClientCA)
		require.Equal(t, text, l.Server.Listeners["other"].Certificate)
	}
}

func TestTopicMapForms(t *testing.T) {
	t.Parallel()
	const want = "Payments=bank/in,shop.orders=shop/orders"
	for form, want := range map[string]string{
		want: want,
		"[Payments=bank/in, shop.orders=shop/orders]":   want,
		"{Payments: bank/in, shop.orders: shop/orders}": want,
		"{}": "",
	} {
		l, err := load(write(t, "storage.backend: iggy\niggy:\n  topic_map: "+form), nil, nil)
		require.NoError(t, err, form)
		require.Equal(t, want, l.Iggy.TopicMap)
	}
	l, err := load(write(t, "iggy.topic_map: {a: s/t}"), nil, map[string]string{"iggy.topic_map": "b=s/u"})
	require.NoError(t, err)
	require.Equal(t, "b=s/u", l.Iggy.TopicMap, "a flag replaces the whole mapping")

	for text, want := range map[string]string{
		"iggy.topic_map: {a: 's/t,b=s/u'}":                   `the entry "a" needs one value`,
		"iggy.topic_map: {a: }":                              `the entry "a" needs one value`,
		"iggy.topic_map: {a: s/t}\niggy: {topic_map: b=s/u}": "is set twice",
		"storage.backend: iggy\niggy.topic_map: {a: t}":      "write name=stream/topic",
	} {
		_, found := faults(t, text, nil, nil)
		require.ErrorContains(t, found, want)
	}
}

// YAML's spellings of numbers, booleans and null work.
func TestOtherValuesAreYAMLs(t *testing.T) {
	t.Parallel()
	l, err := load(write(t, "{node_id: 0x10, message.max_bytes: 2_000_000, topics: {auto_create: FALSE}, connection_rate: 1e3}"), nil, nil)
	require.NoError(t, err)
	require.Equal(t, int32(16), l.NodeID)
	require.Equal(t, int32(2_000_000), l.Message.MaxBytes)
	require.False(t, l.Topics.AutoCreate)
	require.InDelta(t, 1000, l.Server.ConnectionRate, 0)

	path, found := faults(t, `
iggy: {username: null, password: ~}
listeners: {012: {listen: "127.0.0.1:0"}}
node_id: 2024-01-02
`, nil, nil)
	const none = `has no value; set one or remove the key; write "" for an empty value, and quote null or ~ (file `
	require.Equal(t, Faults{
		"iggy.password: " + none + path + ")",
		"iggy.username: " + none + path + ")",
		`node_id: "2024-01-02" is not an integer (file ` + path + ")",
		`listeners.012.listen: "012" is not a valid listener name; use lower-case letters, digits, - and _, starting with a letter (file ` + path + ")",
	}, found)
}

// A second document after --- is not ignored, because it may hold security settings.
func TestYAMLOfSeveralDocuments(t *testing.T) {
	t.Parallel()
	for _, content := range []string{"node_id: 3\n---\nauthorization: {authorizer: acls}\n", "---\n---\nnode_id: 3\n"} {
		_, found := faults(t, content, nil, nil)
		require.Len(t, found, 1)
		require.Contains(t, found[0], "line 2: a second YAML document begins; remove the ---")
	}
	for _, content := range []string{"", "# nothing\n", "---\nnode_id: 3\n...\n", "node_id: 3\n---\n# nothing\n"} {
		_, err := load(write(t, content), nil, nil)
		require.NoError(t, err, content)
	}
}

// If a key is written both with dots and in its section, the value that wins would be arbitrary.
func TestYAMLWithAKeyInTwoSpellings(t *testing.T) {
	t.Parallel()
	_, found := faults(t, "tls.client_auth: required\ntls: {client_auth: none}\n", nil, nil)
	require.Len(t, found, 1)
	require.Contains(t, found[0], "line 2: a key is set twice")
	_, err := load(write(t, "tls.min_version: TLSv1.3\ntls: {client_auth: none}\n"), nil, nil)
	require.NoError(t, err)
}

// Spaces may be part of a password. The line ending that a file or a YAML block adds is not.
func TestSecretsKeepTheirSpaces(t *testing.T) {
	t.Parallel()
	l, err := load(write(t, `iggy.password: " a b "`), nil, nil)
	require.NoError(t, err)
	require.Equal(t, " a b ", l.Iggy.Password)
	l, err = load("", []string{"KAFKA_GATEWAY_IGGY__PASSWORD= a b \r\n"}, nil)
	require.NoError(t, err)
	require.Equal(t, " a b ", l.Iggy.Password)
}

// In a flow mapping a comma ends a value, and the rest would be shown as an unknown key.
func TestSecretsWithCommas(t *testing.T) {
	t.Parallel()
	for _, content := range []string{
		"iggy: {password: abc,hunter2}",
		"iggy: {password: abc, hunter2, username: bob}",
		"iggy: {password: ,hunter2}",
		"iggy: {password: abc,hunter2,hunter3}",
		"iggy: {password:abc,hunter2}",
		"{iggy.token: abc,hunter:2}",
	} {
		_, found := faults(t, content, nil, nil)
		require.Len(t, found, 1, content)
		require.Contains(t, found[0], "line 1: a secret with a comma must be in quotes", content)
		require.NotContains(t, found[0], "hunter")
	}
	for content, password := range map[string]string{
		"iggy: {password: 'a,b'}":            "a,b",
		"iggy.password: a,b\ntls:":           "a,b",
		"iggy: {password: a, username: bob}": "a",
		"{iggy.password: 'a', tls: }":        "a",
	} {
		l, err := load(write(t, content), nil, nil)
		require.NoError(t, err, content)
		require.Equal(t, password, l.Iggy.Password)
	}
}
