package app

import (
	"bufio"
	"bytes"
	"encoding/json"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/core/pluginconfig"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/internal/program/devmode"
)

func TestDevChangesOnlyDefaults(t *testing.T) {
	t.Parallel()
	type settings struct {
		Listen string `config:"listen" help:"An address."`
	}
	module := fx.Options(pluginconfig.Section("extra", settings{}), fx.Provide(func() devmode.DefaultOut {
		return devmode.DefaultOut{Default: devmode.Default{Key: "plugins.extra.listen", Value: "127.0.0.1:7000"}}
	}))
	for _, c := range []struct{ flags, want map[string]string }{
		{nil, map[string]string{
			"storage.backend": "memory", "groups.coordinator": "durable", "groups.initial_rebalance_delay": "200ms", "admin.actions": "true",
			"topics.accept_any_replication_factor": "true", "listen": "127.0.0.1:9092", "admin.listen": "127.0.0.1:9644", "plugins.extra.listen": "127.0.0.1:7000",
		}},
		{map[string]string{"dev": "false"}, map[string]string{"storage.backend": "embedded", "plugins.extra.listen": ""}},
		{map[string]string{"admin.listen": "0.0.0.0:9644", "listen": "0.0.0.0:9092"}, map[string]string{"registry.listen": "0.0.0.0:8081"}},
		{map[string]string{"admin.listen": "0.0.0.0:9644"}, map[string]string{"registry.listen": "127.0.0.1:8081"}},
		{map[string]string{"listen": "0.0.0.0:9092"}, map[string]string{"registry.listen": "127.0.0.1:8081"}},
		{map[string]string{"storage.dir": "data"}, map[string]string{"storage.backend": "embedded"}},
		{map[string]string{"storage.dir": ""}, map[string]string{"storage.backend": "memory"}},
		{map[string]string{"groups.coordinator": "memory", "admin.actions": "false"}, map[string]string{"groups.coordinator": "memory", "admin.actions": "false"}},
		{map[string]string{"listen": "127.0.0.1:0"}, map[string]string{"admin.listen": "127.0.0.1:0", "plugins.extra.listen": "127.0.0.1:0", "advertise": ""}},
		{map[string]string{"listen": ":0", "admin.listen": "127.0.0.1:9644"}, map[string]string{"admin.listen": "127.0.0.1:9644", "advertise": "from:connection"}},
	} {
		l, err := load("", []string{"KAFKA_GATEWAY_DEV=true"}, c.flags, gateway.Plugins(), module)
		require.NoError(t, err, c.flags)
		for _, k := range l.keyTree().Keys() {
			if want, checked := c.want[k.Name]; checked {
				assert.Equal(t, want, k.String(), "%s with %v", k.Name, c.flags)
			}
			if _, given := c.flags[k.Name]; given {
				assert.False(t, l.devMode().Changed(k.Name), k.Name)
			}
		}
	}
}

func TestDevInAGoProgram(t *testing.T) {
	t.Parallel()
	c := DefaultConfig()
	c.Dev, c.Storage.Dir = true, t.TempDir()
	c.Server.Listeners = map[string]server.ListenerConfig{"all": {Listen: ":9094"}}
	l, err := fromGo(c, offer{})
	require.NoError(t, err)
	require.Equal(t, []string{"embedded", "durable", "from:connection"}, []string{l.Storage.Backend, l.Groups.Coordinator, l.Server.Listeners["all"].Advertise})
	require.Empty(t, c.Server.Listeners["all"].Advertise)
}

// startDev runs a gateway with --dev on free ports, and returns its addresses. stop closes its
// input, and returns its log once it has exited.
func startDev(t *testing.T, args ...string) (addresses map[string]string, stop func() string) {
	t.Helper()
	in, closeIn := io.Pipe()
	lines, out := io.Pipe()
	var log bytes.Buffer
	ended := make(chan int)
	go func() {
		args := append([]string{"--dev", "--listen=127.0.0.1:0", "--exit-with-stdin"}, args...)
		code := program{args: args, in: in, out: out, err: &log, modules: []fx.Option{gateway.Plugins()}}.run(t.Context())
		out.Close()
		ended <- code
	}()
	stop = func() string {
		closeIn.Close()
		require.Equal(t, exitOK, <-ended, &log)
		return log.String()
	}
	reader := bufio.NewReader(lines)
	ready, err := reader.ReadString('\n')
	require.NoError(t, err, &log)
	require.NoError(t, json.NewDecoder(reader).Decode(&addresses))
	require.True(t, strings.HasSuffix(ready, " "+addresses["kafka"]+"\n"), ready)
	return addresses, stop
}

func getWithHost(t *testing.T, url, host string) (status int, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, url, nil)
	require.NoError(t, err)
	req.Host, req.Close = host, true
	resp, err := http.DefaultClient.Do(req)
	require.NoError(t, err)
	defer resp.Body.Close()
	content, err := io.ReadAll(resp.Body)
	require.NoError(t, err)
	return resp.StatusCode, string(content)
}

func TestDevGateway(t *testing.T) {
	addresses, stop := startDev(t, "--listeners.other.listen=127.0.0.1:0")
	client, err := kgo.NewClient(kgo.SeedBrokers(addresses["listeners.other"]))
	require.NoError(t, err)
	defer client.Close()
	_, err = kadm.NewClient(client).CreateTopic(t.Context(), 1, 3, nil, "orders")
	require.NoError(t, err)
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: []byte("teapot")}).FirstErr())
	_, page := getWithHost(t, addresses["admin"]+"/console/messages?name=orders", "localhost")
	require.Contains(t, page, "teapot")
	require.Regexp(t, `development mode: .*"storage.backend": "memory"`, stop())
}

func TestDevIsNotForProduction(t *testing.T) {
	t.Parallel()
	l, err := load("", nil, map[string]string{"dev": "true"})
	require.NoError(t, err)
	report := l.checklist(l.setup(nil), nil, nil)[:1]
	require.False(t, report.Healthy())
	require.Equal(t, "development mode is on (flag --dev)", report[0].Text)
}

func TestLearnedAddressNeedsASingleOpenGateway(t *testing.T) {
	t.Parallel()
	for flag, conflict := range map[string]string{
		"--iggy.standby": "iggy.standby", "--scale_out.enabled": "scale_out.enabled", "--authorization.authorizer=acls": "an authorizer",
	} {
		assert.Contains(t, execute("config", "--advertise=from:http", flag).err, "advertise: from:http does not work with "+conflict)
	}
	assert.Contains(t, execute("config", "--advertise=from:connection", "--scale_out.enabled").err, "advertise: from:connection does not work")
	assert.Empty(t, execute("config", "--advertise=from:connection", "--iggy.standby").err)
}
