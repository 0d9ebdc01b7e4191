package app

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/securitytest"
)

// Settings that appear to secure the gateway but do not cause a warning.
func TestOpennessIsToldOf(t *testing.T) {
	t.Parallel()
	const (
		anonymous = "every client is User:ANONYMOUS to the authorizer"
		super     = "any client of this listener may do everything"
		beside    = "although other listeners authenticate theirs"
		logins    = "the sasl section is not used"
		plain     = "the tls section is not used"
		nobody    = "client_ca is not used"
	)
	acls := func(more ...string) map[string]string {
		flags := map[string]string{"authorization.authorizer": "acls", "listeners.more.listen": "127.0.0.1:0"}
		for i := 0; i < len(more); i += 2 {
			flags[more[i]] = more[i+1]
		}
		return flags
	}
	for _, c := range []struct {
		flags map[string]string
		want  []string
	}{
		{map[string]string{}, nil},
		{map[string]string{"authorization.authorizer": "acls"}, []string{anonymous}},
		{acls(), []string{anonymous}},
		{acls("listeners.more.protocol", "SSL"), []string{anonymous}},
		{acls("listeners.more.protocol", "SSL", "tls.client_auth", "requested"), nil},
		{acls("listeners.more.protocol", "SSL", "listeners.more.client_auth", "required"), nil},
		{acls("listeners.more.protocol", "SSL", "listeners.more.client_auth", "none", "tls.client_auth", "required"), []string{anonymous}},
		{acls("listeners.more.protocol", "SASL_PLAINTEXT"), nil},
		{acls("protocol", "SASL_PLAINTEXT"), nil},
		{acls("protocol", "SASL_PLAINTEXT", "listeners.more.listen", "10.0.0.1:1"), []string{beside}},
		{acls("protocol", "SASL_PLAINTEXT", "listeners.more.listen", "[::1]:1"), nil},
		{acls("protocol", "SASL_PLAINTEXT", "listeners.more.listen", "localhost:1"), nil},
		{acls("protocol", "SASL_PLAINTEXT", "authorization.super_users", "User:ANONYMOUS"), nil},
		{
			acls("protocol", "SASL_PLAINTEXT", "listeners.more.listen", "10.0.0.1:1", "authorization.super_users", "User:a,User:ANONYMOUS"),
			[]string{super, beside},
		},
		{acls("protocol", "SASL_PLAINTEXT", "authorization.super_users", "User:system:a,system:b,User:*"), []string{"is not User", "no wildcard"}},
		{acls("protocol", "SASL_PLAINTEXT", "authorization.credential_readers", "system:b"), []string{"is not User"}},
		{map[string]string{"sasl.users_file": "users"}, []string{logins}},
		{map[string]string{"sasl.users_file": "users", "protocol": "SASL_PLAINTEXT"}, nil},
		{map[string]string{"tls.certificate": "tls.crt"}, []string{plain}},
		{map[string]string{"tls.certificate": "tls.crt", "protocol": "SASL_SSL"}, nil},
		{map[string]string{"tls.client_ca": "ca.crt"}, []string{plain}},
		{map[string]string{"tls.client_ca": "ca.crt", "protocol": "SASL_SSL"}, []string{nobody}},
		{map[string]string{"tls.client_ca": "ca.crt", "protocol": "SASL_SSL", "tls.client_auth": "requested"}, nil},
		{map[string]string{"tls.client_ca": "ca.crt", "listeners.more.listen": "127.0.0.1:0", "listeners.more.protocol": "SSL", "listeners.more.client_auth": "required"}, nil},
		{map[string]string{"listeners.more.client_ca": "ca.crt", "listeners.more.listen": "127.0.0.1:0", "listeners.more.protocol": "SSL"}, []string{nobody}},
	} {
		l, err := load("", nil, c.flags)
		require.NoError(t, err, c.flags)
		core, logs := observer.New(zap.WarnLevel)
		l.warnAboutSecurity(zap.New(core))
		require.Equal(t, len(c.want), logs.Len(), "%v: %v", c.flags, logs.All())
		for i, line := range logs.All() {
			require.Contains(t, line.Message, c.want[i], c.flags)
		}
	}
}

// A gateway that requires authentication warns if it has no users yet.
func TestNoUsersIsToldOf(t *testing.T) {
	t.Parallel()
	some := &securitytest.Users{}
	some.Fix("alice", security.ScramSHA256, securitytest.Credential(security.ScramSHA256, "secret", 4096))
	sasl := func(more ...string) map[string]string {
		flags := map[string]string{"protocol": "SASL_PLAINTEXT"}
		for i := 0; i < len(more); i += 2 {
			flags[more[i]] = more[i+1]
		}
		return flags
	}
	for _, c := range []struct {
		flags map[string]string
		users security.ScramCredentials
		told  bool
	}{
		{sasl(), &securitytest.Users{}, true},
		{sasl("sasl.plain.passwords", "scram", "storage.backend", "iggy"), &securitytest.Users{}, true},
		{sasl("storage.backend", "iggy"), &securitytest.Users{}, true},
		{sasl("storage.backend", "iggy", "authorization.authorizer", "iggy"), &securitytest.Users{}, false},
		{sasl("sasl.plain.passwords", "mine"), &securitytest.Users{}, false}, // of another module
		{sasl("sasl.plain.passwords", "iggy", "storage.backend", "iggy"), &securitytest.Users{}, false},
		{sasl("sasl.oauthbearer.jwks", "keys.json", "sasl.oauthbearer.expected_issuer", "i", "sasl.oauthbearer.expected_audience", "a"), &securitytest.Users{}, false},
		{sasl(), some, false},
		{sasl(), nil, false},
		{map[string]string{}, &securitytest.Users{}, false},
	} {
		l, err := load("", nil, c.flags)
		require.NoError(t, err, c.flags)
		core, logs := observer.New(zap.WarnLevel)
		l.warnAboutMissingUsers(t.Context(), zap.New(core), c.users)
		require.Equal(t, c.told, logs.Len() == 1, "%v: %v", c.flags, logs.All())
		couldUseIggy := c.told && c.flags["storage.backend"] == "iggy" && c.flags["sasl.plain.passwords"] == ""
		require.Equal(t, couldUseIggy, logs.FilterMessageSnippet("sasl.plain.passwords: iggy").Len() == 1, c.flags)
	}
}

// Super users without an authorizer prevent startup, unless the authorizer is explicitly set to
// none.
func TestSuperUsersNeedAnAuthorizer(t *testing.T) {
	t.Parallel()
	flags := map[string]string{"authorization.super_users": "User:admin"}
	_, err := load("", nil, flags)
	require.EqualError(t, err, "authorization.super_users: has no effect without an authorizer; "+
		"set authorization.authorizer to acls, or to none to allow everything (flag --authorization.super_users)")
	for _, meant := range []string{"none", "acls"} {
		flags["authorization.authorizer"] = meant
		_, err := load("", nil, flags)
		require.NoError(t, err)
	}
}

// Errors in the section prevent startup, and each names its key.
func TestAuthorizationIsChecked(t *testing.T) {
	t.Parallel()
	_, err := load("", nil, map[string]string{"authorization.super_users": "admin", "authorization.max_acls": "0"})
	require.ErrorContains(t, err, `authorization.super_users: "admin" is not a valid principal: write User:name`)
	require.ErrorContains(t, err, "authorization.max_acls: 0 is out of range")
}

// Doctor checks every file that controls authentication or holds a secret.
func TestFilesOfTheConfiguration(t *testing.T) {
	t.Parallel()
	l, err := load("", nil, map[string]string{
		"storage.dir": "data", "sasl.users_file": "users", "tls.certificate": "tls.crt", "tls.key": "tls.key",
		"listeners.in.listen": "127.0.0.1:0", "listeners.in.protocol": "SSL", "listeners.in.certificate": "in.pem", "listeners.in.client_ca": "ca.pem",
		"sasl.oauthbearer.jwks": "keys.json", "sasl.oauthbearer.expected_issuer": "i", "sasl.oauthbearer.expected_audience": "a",
	})
	require.NoError(t, err)
	require.Equal(t, []doctor.File{
		{Key: "storage.dir", Path: "data", Secret: true},
		{Key: "sasl.users_file", Path: "users", Secret: true},
		{Key: "sasl.oauthbearer.jwks", Path: "keys.json"},
		{Key: "tls.certificate", Path: "tls.crt"},
		{Key: "tls.key", Path: "tls.key", Secret: true},
		{Key: "listeners.in.certificate", Path: "in.pem", Secret: true},
		{Key: "listeners.in.client_ca", Path: "ca.pem"},
	}, l.files())
	l.Storage.Backend, l.SASL.OAuthBearer.JWKS = "memory", "https://issuer/keys"
	for _, f := range l.files() {
		require.NotContains(t, []string{"storage.dir", "sasl.oauthbearer.jwks"}, f.Key)
	}
}

func TestListenerWithoutProtocolIsRefusedBesideAuthentication(t *testing.T) {
	t.Parallel()
	const public, sasl = "listen=0.0.0.0:9092 advertise=kafka ", "listeners.more.listen=127.0.0.1:0 listeners.more.protocol=SASL_PLAINTEXT "
	for settings, key := range map[string]string{
		public:                               "",
		sasl:                                 "",
		public + sasl:                        "protocol",
		public + "sasl.users_file=users":     "protocol",
		public + sasl + "protocol=PLAINTEXT": "",
		public + sasl + "protocol=":          "protocol",
		"protocol=SASL_PLAINTEXT listeners.more.listen=10.0.0.1:1 listeners.more.protocol=": "listeners.more.protocol",
		"protocol=SASL_PLAINTEXT listeners.more.listen=10.0.0.1:1":                          "listeners.more.protocol",
	} {
		flags := map[string]string{}
		for setting := range strings.FieldsSeq(settings) {
			name, value, _ := strings.Cut(setting, "=")
			flags[name] = value
		}
		l, err := load("", nil, flags)
		require.NoError(t, err, "commands that open no listener must work with %s", settings)
		if key == "" {
			require.NoError(t, l.checkOpenListeners(nil), settings)
			continue
		}
		require.ErrorContains(t, l.checkOpenListeners(nil), `"`+key+`: PLAINTEXT"`, settings)
	}
}

func TestOpenListenerIsAdvisedAProtocolThatStarts(t *testing.T) {
	t.Parallel()
	l, err := load("", nil, map[string]string{"listen": "10.0.0.1:9092", "sasl.users_file": "users"})
	require.NoError(t, err)
	require.ErrorContains(t, l.checkOpenListeners(nil), `set "protocol: SASL_PLAINTEXT"`)
	l.TLS.Certificate = "tls.crt"
	require.ErrorContains(t, l.checkOpenListeners(nil), `set "protocol: SASL_SSL"`)
}

func TestSuperUserThatNoCertificateCanBe(t *testing.T) {
	t.Parallel()
	_, err := load("", nil, map[string]string{"authorization.authorizer": "acls", "authorization.super_users": `["User:CN = admin, O = shop"]`})
	require.ErrorContains(t, err, "write User:O=shop,CN=admin")
}

func TestHelmRefusesListenersWithoutProtocol(t *testing.T) {
	t.Parallel()
	const external = "externalService: {listener: out}\nconfig: {listeners.out: {listen: ':9094', advertise: example.com"
	for values, advice := range map[string]string{
		"config: {sasl.users_file: /users}":                                                            "config.protocol to SASL_PLAINTEXT",
		"config: {sasl.users_file: /users, tls.certificate: /tls.crt}":                                 "config.protocol to SASL_SSL",
		"env: [{name: KAFKA_GATEWAY_SASL__USERS_FILE, value: ''}]":                                     "",
		"env: [{name: KAFKA_GATEWAY_SASL__USERS_FILE, valueFrom: {secretKeyRef: {name: a, key: b}}}]":  "config.protocol",
		external + "}}\nenv: [{name: KAFKA_GATEWAY_LISTENERS__OUT__PROTOCOL, value: ''}]":              "config.listeners.out.protocol",
		external + ", protocol: SSL}}\nenv: [{name: KAFKA_GATEWAY_TLS__CLIENT_AUTH, value: required}]": "config.protocol",
		"config: {sasl.users_file: /users, protocol: PLAINTEXT}":                                       "",
		"config: {sasl.users_file: /users}\nenv: [{name: KAFKA_GATEWAY_PROTOCOL, value: SASL_SSL}]":    "",
		"externalService: {listener: a-b}\nconfig: {listeners.a-b: {listen: ':9094', advertise: example.com}}\n" +
			"env: [{name: KAFKA_GATEWAY_LISTENERS__A_B__PROTOCOL, value: PLAINTEXT}]": "",
		external + "}}":                      "config.listeners.out.protocol",
		external + ", protocol: PLAINTEXT}}": "",
		external + ", protocol: SASL_SSL}}":  "config.protocol",
	} {
		output, err := helmTemplate(t, helmIggy+values)
		if advice == "" {
			require.NoError(t, err, "%s", output)
			continue
		}
		require.Error(t, err, values)
		require.Contains(t, string(output), "set "+advice, values)
	}
}
