package app

import (
	"os"
	"os/exec"
	"regexp"
	"strconv"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway"
)

// These tests load the configurations under deploy, so that a changed key cannot break them.

func deployFile(t *testing.T, name string) string {
	t.Helper()
	content, err := os.ReadFile("../deploy/" + name)
	require.NoError(t, err)
	return string(content)
}

// loadDeployed loads a configuration, which must be valid and use the durable coordinator.
func loadDeployed(t *testing.T, text string, environ []string) loaded {
	t.Helper()
	l, err := load(write(t, text), environ, nil, gateway.Plugins())
	require.NoError(t, err)
	require.Equal(t, "durable", l.Groups.Coordinator)
	return l
}

func TestDebianConfiguration(t *testing.T) {
	l := loadDeployed(t, deployFile(t, "debian/config.yaml"), nil)
	state := regexp.MustCompile(`StateDirectory=(.*)`).FindStringSubmatch(deployFile(t, "debian/kafka-gateway.service"))
	require.Equal(t, "/var/lib/"+state[1]+"/data", l.Storage.Dir, "the unit can write only to its state directory")
}

// The test runs itself with a unit's environment, and panics there.
func TestUnitsRestartAfterAPanic(t *testing.T) {
	if os.Getenv("KAFKA_TEST_PANIC") != "" {
		panic("planned")
	}
	for _, name := range []string{"kafka-gateway.service", "kafka-gateway-replica.service"} {
		setting := func(key string) (words []string) {
			for _, line := range regexp.MustCompile("(?m)^"+key+"=(.*)").FindAllStringSubmatch(deployFile(t, "debian/"+name), -1) {
				words = append(words, strings.Fields(line[1])...)
			}
			return words
		}
		command := exec.CommandContext(t.Context(), "sh", "-c", `ulimit -c 0; exec "$0" -test.run="^$1$"`, os.Args[0], t.Name()) // #nosec G204 G702 -- this test
		command.Env = append(setting("Environment"), "KAFKA_TEST_PANIC=1")
		output, _ := command.CombinedOutput()
		require.Contains(t, string(output), "panic: planned")
		require.NotContains(t, setting("RestartPreventExitStatus"), strconv.Itoa(command.ProcessState.ExitCode()), name)
		require.Equal(t, []string{"on-failure", "0"}, append(setting("Restart"), setting("StartLimitIntervalSec")...), name)
	}
}

func TestImageConfiguration(t *testing.T) {
	l := loadDeployed(t, deployFile(t, "container.yaml"), nil)
	require.Contains(t, deployFile(t, "Dockerfile"), "\nVOLUME "+strings.TrimSuffix(l.Storage.Dir, "/data")+"\n")
}

func TestComposeConfiguration(t *testing.T) {
	var compose struct {
		Services map[string]struct {
			Image       string
			Environment map[string]string
		}
	}
	require.NoError(t, yaml.Unmarshal([]byte(deployFile(t, "compose.yaml")), &compose))
	server := compose.Services["iggy"]
	for name := range server.Environment {
		if strings.HasPrefix(name, "IGGY_SYSTEM_") {
			require.Contains(t, server.Image, ":0.8.", "later servers refuse %s", name)
		}
	}
	var environ []string
	for name, value := range compose.Services["gateway"].Environment {
		environ = append(environ, name+"="+value)
	}
	l := loadDeployed(t, deployFile(t, "container.yaml"), environ)
	require.Equal(t, "iggy", l.Storage.Backend)
	require.Empty(t, l.otherBackendSettings())
}

func TestHelmConfiguration(t *testing.T) {
	const templates = "helm/kafka-gateway/templates/"
	var defaults string
	for _, name := range []string{"defaults", "iggyDefaults"} {
		_, part, found := strings.Cut(deployFile(t, templates+"_helpers.tpl"), `{{- define "gateway.`+name+`" -}}`)
		require.True(t, found)
		part, _, _ = strings.Cut(part, "{{- end }}")
		defaults += part
	}
	defaults = regexp.MustCompile(`\{\{.*\}\}`).ReplaceAllString(defaults, "example.com:9092") // all of them are addresses
	deployment := deployFile(t, templates+"workload.yaml")
	var environ []string
	for _, name := range regexp.MustCompile(`KAFKA_GATEWAY_\w+`).FindAllString(deployment, -1) {
		environ = append(environ, name+"=secret")
	}
	l := loadDeployed(t, defaults, environ)
	require.True(t, l.Iggy.Standby)
	require.Equal(t, DefaultConfig().Server.ShutdownDrain, l.Server.ShutdownDrain)
	require.Contains(t, deployFile(t, templates+"service.yaml"), "publishNotReadyAddresses: true")
	require.Contains(t, deployment, `"/readyz?standby=ok"`, "a rollout waits for its standby")
}
