package app

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"go.uber.org/fx/fxevent"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/security/authorizer"
)

// failing runs the program of the modules with a configuration that stops it.
func failing(t *testing.T, modules []fx.Option, args ...string) string {
	t.Helper()
	var out, errs bytes.Buffer
	require.Equal(t, exitFailed, program{args: args, out: &out, err: &errs, modules: modules}.run(t.Context()))
	return out.String() + errs.String()
}

// One start reports every value that no module provides, together with the other errors. So does
// each command that loads the configuration.
func TestWordsOfModules(t *testing.T) {
	t.Parallel()
	path := write(t, `
protocol: TLS
quotas: {keeper: x}
groups: {coordinator: foo}
authorization: {authorizer: zz}
sasl: {mechanisms: [FOO, PLAIN, BAR], plain: {passwords: p}}
tls: {min_version: 1.3}
storage: {backend: bar}
listeners:
  other: {listen: "127.0.0.1:0", protocol: ssh, mechanisms: BAZ, client_auth: yes please}
`)
	from := " (file " + path + ")\n"
	const begin = "kafka-gateway: "
	want := begin + `tls.min_version: "1.3" is none of TLSv1.2, TLSv1.3` + from +
		begin + `protocol: "TLS" is not one of PLAINTEXT, SASL_PLAINTEXT, SASL_SSL, SSL` + from +
		begin + `listeners.other.protocol: "ssh" is not one of PLAINTEXT, SASL_PLAINTEXT, SASL_SSL, SSL` + from +
		begin + `listeners.other.mechanisms: "BAZ" is not one of OAUTHBEARER, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512` + from +
		begin + `listeners.other.client_auth: "yes please" is not one of none, requested, required` + from +
		begin + `storage.backend: "bar" is not one of embedded, iggy, memory` + from +
		begin + `groups.coordinator: "foo" is not one of durable, memory` + from +
		begin + `sasl.mechanisms: "FOO" is not one of OAUTHBEARER, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512` + from +
		begin + `sasl.mechanisms: "BAR" is not one of OAUTHBEARER, PLAIN, SCRAM-SHA-256, SCRAM-SHA-512` + from +
		begin + `sasl.plain.passwords: "p" is not one of auto, iggy, scram` + from +
		begin + `authorization.authorizer: "zz" is not one of acls, iggy, none` + from +
		begin + `quotas.keeper: "x" is not one of none, stored` + from
	for _, command := range []string{"serve", "config", "apis", "doctor"} {
		require.Equal(t, want, failing(t, []fx.Option{gateway.Plugins()}, command, "--config", path))
	}
}

// The names of added modules are valid values, and those of omitted modules are not. The check runs
// none of the modules' fx.Invoke functions.
func TestWordsOfFurtherModules(t *testing.T) {
	t.Parallel()
	mine := fx.Options(
		fx.Provide(func() authorizer.Out {
			return authorizer.Out{Candidate: authorizer.Candidate{Name: "mine", Make: func() (security.Authorizer, error) { panic("not chosen") }}}
		}),
		fx.Invoke(func(*server.Server) { panic("nothing is to run") }),
	)
	path := write(t, "{authorization: {authorizer: mine}, log: {level: loud}}")
	got := failing(t, []fx.Option{gateway.Plugins(), mine}, "--config", path)
	require.Equal(t, "kafka-gateway: log.level: \"loud\" is not one of debug, info, warn, error (file "+path+")\n", got)
	got = failing(t, []fx.Option{gateway.Admin(), gateway.Core(), mine}, "--config", write(t, "{groups: {coordinator: mine}, log: {level: loud}}"))
	require.NotContains(t, got, "groups.coordinator")
}

// Errors that are found only at startup also name the origin of the value.
func TestOriginOfLateFaults(t *testing.T) {
	t.Parallel()
	path := write(t, "sasl: {mechanisms: [OAUTHBEARER]}")
	require.Equal(t, "kafka-gateway: sasl.mechanisms: OAUTHBEARER: no JWKS is configured; set sasl.oauthbearer.jwks (file "+path+")\n",
		failing(t, []fx.Option{gateway.Plugins()}, "--config", path, "--admin.listen=", "--protocol=SASL_PLAINTEXT"))
	require.Regexp(t, `FAIL +configuration +sasl\.mechanisms: OAUTHBEARER: no JWKS is configured; set sasl\.oauthbearer\.jwks \(file `,
		failing(t, []fx.Option{gateway.Plugins()}, "doctor", "--config", path, "--admin.listen=", "--listen=127.0.0.1:1"))
	users := write(t, "admin:secret")
	require.Regexp(t, `FAIL +configuration +sasl\.users_file: .*: line 1: .* \(flag --sasl\.users_file\)\n`,
		failing(t, []fx.Option{gateway.Plugins()}, "doctor", "--admin.listen=", "--listen=127.0.0.1:1", "--sasl.users_file", users))
	keys := write(t, "")
	fault := "sasl.oauthbearer.jwks: " + keys + " does not contain a JSON Web Key Set (RFC 7517) (flag --sasl.oauthbearer.jwks)\n"
	flags := []string{"--admin.listen=", "--listen=127.0.0.1:1", "--storage.backend=memory", "--sasl.oauthbearer.jwks", keys,
		"--sasl.oauthbearer.allow_unverified_issuer", "--sasl.oauthbearer.allow_unverified_audience"}
	require.Contains(t, failing(t, []fx.Option{gateway.Plugins()}, flags...), "kafka-gateway: "+fault)
	require.Contains(t, failing(t, []fx.Option{gateway.Plugins()}, append([]string{"doctor"}, flags...)...), "  configuration  "+fault)
	l := loaded{origin: map[string]string{"iggy.password": "env X"}}
	require.EqualError(t, l.cause(errors.New("iggy.username, iggy.password: no\nno key: no\nlog.level: no")),
		"iggy.username, iggy.password: no (env X)\nno key: no\nlog.level: no")
}

// A start surveys the modules once, and then builds the gateway. Only the flag of a plugin costs another graph.
func TestNumberOfGraphs(t *testing.T) {
	t.Parallel()
	const serve = "--storage.backend=memory --admin.listen= --listen=127.0.0.1:0 "
	for args, want := range map[string]int{
		"version":       0,
		"topics --help": 0,
		"config":        1,
		"help keys":     1,
		serve:           2,
		serve + "--dev": 2,
		serve + "--groups.coordinator=durable --registry.listen=127.0.0.1:0": 2,
		serve + "--plugins.registry.strict":                                  3,
	} {
		graphs := 0
		count := fx.WithLogger(func() fxevent.Logger {
			graphs++
			return fxevent.NopLogger
		})
		modules := []fx.Option{gateway.Plugins(), pluginconfig.Section("registry", registrySettings{}), count}
		ctx, cancel := context.WithCancel(t.Context())
		var errs bytes.Buffer
		exit := program{args: strings.Fields(args), out: cancelOnWrite(cancel), err: &errs, modules: modules}.run(ctx)
		cancel()
		require.Equal(t, exitOK, exit, &errs)
		require.Equal(t, want, graphs, args)
	}
}
