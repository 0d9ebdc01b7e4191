//go:build stress && clients && linux

package failover

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/clienttest"
	"github.com/iggykafka/gateway/internal/clienttest/internal/history"
	"github.com/iggykafka/gateway/internal/test/machinetest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// These tests run the commands and settings of containers as processes, each on a machine of its own.

func TestStressComposeCluster(t *testing.T) {
	const secret = "a secret that has more than 32 bytes"
	var compose struct {
		Services map[string]struct {
			Command     []string
			Environment map[string]string
			Networks    map[string]map[string]string
		}
	}
	file := strings.NewReplacer("${IGGY_PASSWORD:-}", "password", "${CLUSTER_SECRET:-}", secret).Replace(repository.Read(t, "deploy/compose-cluster.yaml"))
	require.NoError(t, yaml.Unmarshal([]byte(file), &compose))
	programs := machinetest.FindPrograms(t)
	machinetest.Run(t, "172.29.9.0/24", func(n *machinetest.Network) {
		mountSecret(t, "/run/secrets/gateways", []byte(secret))
		running := map[string]*processtest.Process{}
		for name, service := range compose.Services {
			m, variables := n.Add(service.Networks["default"]["ipv4_address"], name), []string{programs.Variable()}
			for key, value := range service.Environment {
				variables = append(variables, key+"="+value)
			}
			m.Install("kafka-gateway", repository.Path("deploy/container.yaml"))
			entrypoint := []string{"kafka-gateway", "--config", "/etc/kafka-gateway/container.yaml"}
			if strings.HasPrefix(name, "iggy") {
				entrypoint = machinetest.IggyEntrypoint(t)
				require.NoError(t, os.Mkdir(filepath.Join(m.Disk.Path, "local_data"), 0o700))
			}
			running[name] = m.Start(variables, append(entrypoint, service.Command...)...)
		}
		for i := range 3 {
			running[fmt.Sprint("gateway-", i+1)].AwaitReady()
		}
		checkLoss(t, []string{"gateway-1:9090", "gateway-2:9090", "gateway-3:9090"}, nil, running["iggy-1"], running["gateway-1"])
	})
}

func TestStressChartOnCluster(t *testing.T) {
	clienttest.NeedCommand(t, "helm")
	programs := machinetest.FindPrograms(t)
	config, pod := renderChart(t, "secure-values.yaml", "iggy-values.yaml", "cluster-values.yaml")
	machinetest.Run(t, machinetest.Subnet, func(n *machinetest.Network) {
		s := machinetest.StartCluster(n, programs)
		for _, h := range s.Hosts {
			h.Gateway.Terminate()
		}
		names := []string{"kafka-0.default.svc.cluster.local", "kafka-1.default.svc.cluster.local", "kafka-2.default.svc.cluster.local"}
		s.CreateCredentials("--names kafka " + strings.Join(names, " "))
		for path, file := range map[string]string{
			"/run/secrets/kafka-tls/tls.crt": "kafka/tls.crt", "/run/secrets/kafka-tls/tls.key": "kafka/tls.key", "/run/secrets/kafka-tls/ca.crt": "ca.crt",
			"/run/secrets/kafka-users/users": "users", "/run/kafka-gateway/secret": "gateways.secret", "/run/iggy/token": "iggy.token",
		} {
			content, err := os.ReadFile(s.Path(file))
			require.NoError(t, err)
			mountSecret(t, path, content)
		}
		mountSecret(t, "/run/config.yaml", []byte(config))
		var pods []*processtest.Process
		var brokers []string
		for i, name := range names {
			m := n.Add(fmt.Sprint("10.0.0.2", i), name)
			expand := strings.NewReplacer("$(POD_NAME)", fmt.Sprint("kafka-", i), "$(POD_INDEX)", fmt.Sprint(i), "$(POD_IP)", m.Address)
			command := []string{"kafka-gateway", "--config=/run/config.yaml", "--iggy.token_file=/run/iggy/token"}
			for _, arg := range pod.Args {
				command = append(command, expand.Replace(arg))
			}
			pods = append(pods, m.Start([]string{programs.Variable(), "GATEWAY_POD_IP=" + m.Address}, command...))
			pods[i].AwaitReady()
			brokers = append(brokers, name+":9093")
		}
		checkLoss(t, brokers, s.Options(), s.Hosts[0].Iggy, pods[0])
	})
}

// mountSecret writes a file where only the test's machines see it.
func mountSecret(t *testing.T, path string, content []byte) {
	require.NoError(t, os.MkdirAll(filepath.Dir(path), 0o700))
	require.NoError(t, os.WriteFile(path, content, 0o600)) // #nosec G703 -- the test's own paths
}

type container struct{ Args []string }

// renderChart returns the configuration and the container of the gateways, for files in deploy/production.
func renderChart(t *testing.T, values ...string) (config string, gateway container) {
	args := []string{"template", "kafka", repository.Path("deploy/helm/kafka-gateway"), "--set=image=gateway:test"}
	for _, file := range values {
		args = append(args, "-f", repository.Path("deploy/production/"+file))
	}
	rendered, err := exec.CommandContext(t.Context(), "helm", args...).Output() // #nosec G204 -- the test's own command
	require.NoError(t, err)
	for document := range strings.SplitSeq(string(rendered), "\n---\n") {
		var object struct {
			Kind string
			Data map[string]string
			Spec struct {
				Template struct {
					Spec struct{ Containers []container }
				}
			}
		}
		require.NoError(t, yaml.Unmarshal([]byte(document), &object))
		switch object.Kind {
		case "ConfigMap":
			config = object.Data["config.yaml"]
		case "StatefulSet":
			gateway = object.Spec.Template.Spec.Containers[0]
		}
	}
	return config, gateway
}

// checkLoss kills processes under the workload, which must go on without them.
func checkLoss(t *testing.T, brokers []string, options []kgo.Opt, lost ...*processtest.Process) {
	w := history.Start(t, history.Config{Brokers: brokers, Topic: topic, Transactions: true, Pause: 100 * time.Millisecond, Options: options})
	for _, p := range lost {
		p.Kill()
	}
	w.Verify(t)
}
