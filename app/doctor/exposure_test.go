package doctor

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
)

func TestExposure(t *testing.T) {
	t.Parallel()
	const everywhere, here = "0.0.0.0:9092", "127.0.0.1:9092"
	next := time.Now().AddDate(1, 0, 0)
	for _, test := range []struct {
		name       string
		listeners  []Listener
		authorizer bool
		want       []string // "status: text", without the end that is not compared
	}{
		{"loopback alone", []Listener{{Listen: here, Protocol: "PLAINTEXT"}}, false, []string{"ok: only this machine"}},
		{"open", []Listener{{Key: "listen", Listen: everywhere, Protocol: "PLAINTEXT"}}, false, []string{
			"warn: the gateway listens on 0.0.0.0:9092 (listen) without encryption", "warn: any client that can connect to 0.0.0.0:9092"}},
		{"passwords in the clear", []Listener{{Key: "listeners.x.listen", Listen: everywhere, Protocol: "SASL_PLAINTEXT", Plain: true}}, true, []string{
			"warn: clients may send passwords or tokens to the gateway on 0.0.0.0:9092 (listeners.x.listen)"}},
		{"data in plaintext", []Listener{{Listen: everywhere, Protocol: "SASL_PLAINTEXT"}}, true, []string{"warn: traffic on"}},
		{"good", []Listener{{Listen: everywhere, Protocol: "SASL_SSL", Certificate: "c.pem", Expires: next}, {Listen: here, Protocol: "PLAINTEXT"}}, true, []string{
			"ok: listeners that others can reach are encrypted", "ok: c.pem is valid until"}},
		{"certificates", []Listener{
			{Listen: here, Protocol: "SSL", Certificate: "soon.pem", Expires: time.Now().Add(time.Hour)},
			{Listen: here, Protocol: "SASL_SSL", Certificate: "soon.pem", Expires: time.Now().Add(time.Hour)},
			{Listen: here, Protocol: "SSL", Certificate: "over.pem", Expires: time.Now().Add(-time.Hour)},
			{Listen: here, Protocol: "SSL", Err: errors.New("tls.certificate: is not set")},
			{Listen: here, Protocol: "SASL_SSL", Err: errors.New("tls.certificate: is not set")},
			{Listen: here, Protocol: "SSL", Certificate: "x.pem", Err: errors.New("listeners.x.certificate: x.pem is not there\nlisteners.x.key: is not set")},
		}, true, []string{"ok: only this machine", "warn: soon.pem expires at", "fail: over.pem expired", "fail: tls.certificate: is not set",
			"fail: listeners.x.certificate: x.pem is not there; listeners.x.key: is not set"}},
		{"authorities of clients", []Listener{
			{Listen: here, Protocol: "SSL", Certificate: "c.pem", Expires: next, ClientCA: "ca.pem", Authorities: []Authority{{"CN=good", next}, {"CN=better", next}}},
			{Listen: here, Protocol: "SASL_SSL", Certificate: "c.pem", Expires: next, ClientCA: "ca.pem", Authorities: []Authority{{"CN=good", next}}},
			{Listen: here, Protocol: "SSL", Certificate: "c.pem", Expires: next, ClientCA: "old.pem", Authorities: []Authority{
				{"CN=over", time.Now().Add(-time.Hour)}, {"CN=soon", time.Now().Add(time.Hour)}, {"CN=good", next}}},
		}, true, []string{"ok: only this machine", "ok: c.pem is valid until", "ok: ca.pem is valid until",
			"warn: CN=over in old.pem expired at", "warn: CN=soon in old.pem expires at"}},
	} {
		got := Setup{Listeners: test.listeners, Authorizer: test.authorizer, ExpiryWarning: 2 * time.Hour}.exposure()
		require.Len(t, got, len(test.want), "%s: %v", test.name, got)
		for i, f := range got {
			text := string(f.Status) + ": " + f.Text
			require.True(t, strings.HasPrefix(text, test.want[i]), "%s: %s", test.name, text)
			require.Equal(t, f.Status == OK, f.Remedy == "", test.name)
		}
	}
}

func TestSensitivePages(t *testing.T) {
	t.Parallel()
	const here = "127.0.0.1:9644"
	for want, setups := range map[string][]Setup{
		"only this machine": {
			{SensitivePages: true, Admin: here, Listeners: []Listener{{Listen: here, Protocol: "PLAINTEXT"}, {Listen: here, Protocol: "SSL"}}},
			{SensitivePages: true, Authorizer: true},
			{Admin: here, Authorizer: true},
			{Admin: "0.0.0.0:9644", SensitivePages: true, Authorizer: true},
			{Admin: here, BasicAuth: true, SensitivePages: true, Authorizer: true},
			{Admin: "0.0.0.0:9644", BasicAuth: true, AdminTLS: true, SensitivePages: true},
		},
		"browsers send passwords": {{Admin: "0.0.0.0:9644", BasicAuth: true}},
		"shows names":             {{Admin: "0.0.0.0:9644"}},
		"quotas to anyone":        {{SensitivePages: true, Admin: "0.0.0.0:9644"}},
		"quotas to every user of this machine": {
			{SensitivePages: true, Admin: here, Authorizer: true},
			{SensitivePages: true, Admin: here, Listeners: []Listener{{Listen: here, Protocol: "SASL_PLAINTEXT"}}},
			{SensitivePages: true, Admin: here, Listeners: []Listener{{Listen: here, Protocol: "SSL", ClientCA: "ca.pem"}}},
			{SensitivePages: true, Admin: here, Listeners: []Listener{{Listen: here, Protocol: "MESH"}}},
		},
	} {
		for _, s := range setups {
			require.Contains(t, s.exposure()[0].Text, want)
		}
	}
}

// Doctor connects to the listener that matches its TLS and SASL flags.
func TestListenerFor(t *testing.T) {
	t.Parallel()
	s := Setup{Listeners: []Listener{{Listen: "a", Protocol: "PLAINTEXT"}, {Listen: "b", Protocol: "SSL"}, {Listen: "c", Protocol: "SASL_SSL"}}}
	for want, how := range map[string]cli.Connection{
		"a": {}, "b": {TLS: true}, "c": {CA: "ca.pem", User: "alice"},
	} {
		s.Connection = how
		require.Equal(t, want, s.listenerFor().Listen)
	}
	s.Connection = cli.Connection{CommandConfig: "client.properties"}
	require.Equal(t, "a", s.listenerFor().Listen)
	require.Empty(t, Setup{}.listenerFor())
}

// Doctor connects to a TLS listener by its advertised name, which is the one in its certificate.
func TestWhereAListenerIsAsked(t *testing.T) {
	t.Parallel()
	for _, test := range []struct{ listen, advertise, protocol, asked, advertisedAddress string }{
		{"0.0.0.0:9092", "", "PLAINTEXT", "127.0.0.1:9092", "0.0.0.0:9092"},
		{"0.0.0.0:9092", "kafka.example.com", "SASL_PLAINTEXT", "127.0.0.1:9092", "kafka.example.com:9092"},
		{"0.0.0.0:9093", "kafka.example.com", "SASL_SSL", "kafka.example.com:9093", "kafka.example.com:9093"},
		{"0.0.0.0:9093", "kafka.example.com:443", "SSL", "kafka.example.com:443", "kafka.example.com:443"},
		{"[::]:9093", "2001:db8::7", "SSL", "[2001:db8::7]:9093", "[2001:db8::7]:9093"},
		{"127.0.0.1:9093", "[2001:db8::7]", "SSL", "[2001:db8::7]:9093", "[2001:db8::7]:9093"},
		{"127.0.0.1:9093", "", "SSL", "127.0.0.1:9093", "127.0.0.1:9093"},
	} {
		l := Listener{Listen: test.listen, Advertise: test.advertise, Protocol: test.protocol}
		require.Equal(t, test.asked, l.dialAddress())
		require.Equal(t, test.advertisedAddress, l.advertisedAddress())
	}
}
