package app

import (
	"bytes"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/pluginconfig"
)

type registrySettings struct {
	Timeout time.Duration           `config:"timeout" help:"How long to wait."`
	Token   string                  `config:"token,secret" help:"The access token."`
	Cache   int64                   `config:"cache,size"`
	Strict  bool                    `config:"strict"`
	Rules   map[string]registryRule `config:"rules"`
}

type registryRule struct {
	Topics []string `config:"topics"`
	Schema string   `config:"schema,path"`
}

func (s registrySettings) Validate() (err error) {
	if s.Timeout > time.Minute {
		err = errors.New("timeout: must be at most 1m")
	}
	if strings.HasPrefix(s.Token, "bad") {
		err = errors.Join(err, fmt.Errorf("the token %q is refused", s.Token))
	}
	return err
}

// runRegistry runs a command line for a gateway with a plugin, and returns what the plugin got.
func runRegistry(t *testing.T, environ []string, args ...string) (got registrySettings, _ outcome) {
	var out, errs bytes.Buffer
	plugin := fx.Module("registry",
		pluginconfig.Section("registry", registrySettings{Timeout: 5 * time.Second, Token: "builtin"}),
		fx.Populate(&got))
	code := program{args: args, environ: environ, out: &out, err: &errs, modules: []fx.Option{gateway.Plugins(), plugin}}.run(t.Context())
	return got, outcome{code, out.String(), errs.String()}
}

func TestPluginSettingsComeFromAllSources(t *testing.T) {
	t.Parallel()
	path := write(t, `plugins: {registry: {cache: 1, token: file, rules: {orders: {topics: ["a{1,2}", b], schema: ~/o.json}}}}`)
	environ := []string{"HOME=/home/u", "KAFKA_GATEWAY_PLUGINS__REGISTRY__TOKEN=hunter2", "KAFKA_GATEWAY_PLUGINS__REGISTRY__CACHE=2"}
	flags := []string{"--config", path, "--plugins.registry.cache", "64Ki", "--plugins.registry.strict", "--plugins.registry.rules.more.topics=c"}
	got, run := runRegistry(t, environ, append(flags, "apis")...)
	require.Equal(t, exitOK, run.code, run.err)
	require.Equal(t, registrySettings{
		Timeout: 5 * time.Second, Token: "hunter2", Cache: 64 << 10, Strict: true,
		Rules: map[string]registryRule{"orders": {[]string{"a{1,2}", "b"}, "/home/u/o.json"}, "more": {Topics: []string{"c"}}},
	}, got)

	_, run = runRegistry(t, environ, append(flags, "config")...)
	require.Regexp(t, `\nplugins.registry.timeout +5s +default\n`+
		`plugins.registry.token +\(not shown\) +env KAFKA_GATEWAY_PLUGINS__REGISTRY__TOKEN\n`+
		`plugins.registry.cache +64KiB +flag --plugins.registry.cache\n`, run.out)
}

func TestPluginSettingsAreDocumented(t *testing.T) {
	t.Parallel()
	_, help := runRegistry(t, nil, "help", "keys")
	require.Contains(t, help.out, "  --plugins.registry.timeout DURATION\n        How long to wait (default 5s).\n")
	require.Contains(t, help.out, "  --plugins.registry.rules.NAME.topics LIST\n")
	_, example := runRegistry(t, nil, "config", "--example")
	require.Contains(t, example.out, "    # How long to wait (default 5s).\n    # timeout: 5s\n")
	require.NotContains(t, help.out+example.out, "builtin")

	got, run := runRegistry(t, nil, "apis", "--config", write(t, example.out))
	require.Equal(t, exitOK, run.code, run.err)
	require.Equal(t, registrySettings{Timeout: 5 * time.Second, Token: "builtin"}, got)
}

func TestPluginSettingsAreValidated(t *testing.T) {
	t.Parallel()
	_, run := runRegistry(t, []string{"KAFKA_GATEWAY_PLUGINS__OTHER__X=1", "KAFKA_GATEWAY_PLUGINS__REGISTRY__TOKEN=bad-hunter2"},
		"--plugins.registry.timeout=1d", "--plugins.registry.strict=maybe")
	require.Equal(t, outcome{exitFailed, "", `kafka-gateway: plugins.other.x: unknown key; this binary has no plugin with settings named "other" (env KAFKA_GATEWAY_PLUGINS__OTHER__X)
kafka-gateway: plugins.registry.strict: "maybe" is not true or false (flag --plugins.registry.strict)
kafka-gateway: plugins.registry.timeout: must be at most 1m (flag --plugins.registry.timeout)
kafka-gateway: plugins.registry: the token "(not shown)" is refused
`}, run)
}

// A mistake in a plugin is reported as such, and not as an unknown flag.
func TestPluginSectionsThatCannotWork(t *testing.T) {
	t.Parallel()
	type untagged struct{ Limit int }
	type empty struct{}
	for want, module := range map[string]fx.Option{
		`plugins.a: field Limit of app.untagged needs a tag config:"name"`: pluginconfig.Section("a", untagged{}),
		"plugins.a: declared twice":                                        fx.Options(pluginconfig.Section("a", empty{}), pluginconfig.Section("a", registrySettings{})),
	} {
		require.Contains(t, failing(t, []fx.Option{gateway.Plugins(), module}, "--plugins.a.limit", "1"), want)
	}
}
