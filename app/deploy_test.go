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

// requireIggyStarts checks the variables in which the versions of Iggy differ.
func requireIggyStarts(t *testing.T, version, variables string) {
	t.Helper()
	if strings.HasPrefix(version, "0.8") {
		for _, durable := range []string{"PARTITION_MESSAGES_REQUIRED_TO_SAVE=1", "PARTITION_ENFORCE_FSYNC=true", "STATE_ENFORCE_FSYNC=true"} {
			require.Contains(t, variables, "IGGY_SYSTEM_"+durable)
		}
		return
	}
	require.NotContains(t, variables, "IGGY_SYSTEM_", "Iggy %s refuses these", version)
	require.Contains(t, variables, "IGGY_NODE_ADVERTISED_ADDRESS=", "Iggy %s needs it to listen on all interfaces", version)
}

func TestIggyEnvironments(t *testing.T) {
	for _, version := range []string{"0.8", "0.9", "0.10"} {
		requireIggyStarts(t, version, deployFile(t, "production/iggy-"+version+".env"))
	}
	trial := regexp.MustCompile(`(?s)docker run .*?:0\.10\.0`).FindString(deployFile(t, "../docs/tasks/run-on-iggy.md"))
	requireIggyStarts(t, "0.10", trial)
	require.Contains(t, trial, " -v iggy-0.10:", "no version opens the data of another")
}

func TestComposeConfiguration(t *testing.T) {
	type service struct {
		Image       string
		Build       struct{ Dockerfile string }
		Environment map[string]string
		Volumes     []string
	}
	environ := func(s service) (variables []string) {
		for name, value := range s.Environment {
			variables = append(variables, name+"="+value)
		}
		return variables
	}
	// Earlier releases have stored the data of Iggy 0.8, which 0.9 destroys, in the volume "kafka-gateway_iggy",
	// and that of 0.9 in "kafka-gateway_iggy-0.9".
	for file, want := range map[string]struct{ version, volumes string }{
		"compose.yaml":     {"0.10.0", "iggy-0.10:/app/local_data iggy-0.9:/app/iggy-0.9:ro"},
		"compose-0.9.yaml": {"0.9.0", "iggy-0.9:/app/local_data"},
		"compose-0.8.yaml": {"0.8.0", "iggy:/var/lib/iggy"},
	} {
		var compose struct {
			Name     string
			Services map[string]service
		}
		require.NoError(t, yaml.Unmarshal([]byte(deployFile(t, file)), &compose))
		server := compose.Services["iggy"]
		if server.Image == "" {
			require.Contains(t, deployFile(t, "../"+server.Build.Dockerfile), "\nFROM apache/iggy:"+want.version+"\n")
		} else {
			require.Equal(t, "apache/iggy:"+want.version, server.Image)
		}
		require.Equal(t, "kafka-gateway", compose.Name)
		require.Equal(t, strings.Fields(want.volumes), server.Volumes)
		requireIggyStarts(t, want.version, strings.Join(environ(server), " "))
		l := loadDeployed(t, deployFile(t, "container.yaml"), environ(compose.Services["gateway"]))
		require.Equal(t, "iggy", l.Storage.Backend)
		require.EqualValues(t, "fsync", l.Iggy.Durability)
		require.Empty(t, l.otherBackendSettings())
		require.Equal(t, "gateway:9094", l.Server.Listeners["docker"].Advertise)
		require.NotContains(t, deployFile(t, file), ":?", "logs and down must work without the password")
	}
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
	deployment := deployFile(t, templates+"_pod.tpl")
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
