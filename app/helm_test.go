package app

import (
	"bytes"
	"errors"
	"io"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway"
)

// manifest has the fields of the chart's objects that depend on its values.
type manifest struct {
	Kind string
	Data map[string]string
	Spec struct {
		Ports       []manifestPort
		ServiceName string `yaml:"serviceName"`
		Ingress     []struct {
			Ports []manifestPort
			From  []struct {
				PodSelector map[string]map[string]string `yaml:"podSelector"`
			}
		}
		Template struct {
			Spec struct {
				GracePeriod int `yaml:"terminationGracePeriodSeconds"`
				Containers  []struct {
					Args         []string
					VolumeMounts []struct {
						Name      string
						MountPath string `yaml:"mountPath"`
					} `yaml:"volumeMounts"`
					Env   []struct{ Name string }
					Ports []manifestPort
				}
			}
		}
	}
}

type manifestPort struct {
	Name, Port    string
	ContainerPort string `yaml:"containerPort"`
}

func showPorts(ports []manifestPort) string {
	var shown []string
	for _, p := range ports {
		shown = append(shown, p.Name+":"+p.Port+p.ContainerPort)
	}
	return strings.Join(shown, " ")
}

// helmTemplate renders the chart with a values file, or skips the test.
func helmTemplate(t *testing.T, values string, flags ...string) ([]byte, error) {
	if _, err := exec.LookPath("helm"); err != nil {
		t.Skip("no helm on PATH")
	}
	args := []string{"template", "kafka", "../deploy/helm/kafka-gateway", "--namespace=default", "--set=image=gateway:1", "--values=" + write(t, values)}
	return exec.CommandContext(t.Context(), "helm", append(args, flags...)...).CombinedOutput() // #nosec G204 -- the test's own flags
}

// renderObjects returns the chart's objects by kind.
func renderObjects(t *testing.T, values string, flags ...string) map[string]manifest {
	output, err := helmTemplate(t, values, flags...)
	require.NoError(t, err, "%s", output)
	objects := map[string]manifest{}
	for documents := yaml.NewDecoder(bytes.NewReader(output)); ; {
		var m manifest
		err := documents.Decode(&m)
		if errors.Is(err, io.EOF) {
			break
		}
		require.NoError(t, err)
		objects[m.Kind] = m
	}
	return objects
}

// renderChart also returns the configuration that the pods of the Deployment get.
func renderChart(t *testing.T, values string) (map[string]manifest, loaded) {
	objects := renderObjects(t, values)
	var environ []string
	for _, variable := range objects["Deployment"].Spec.Template.Spec.Containers[0].Env {
		environ = append(environ, variable.Name+"=secret")
	}
	return objects, loadDeployed(t, objects["ConfigMap"].Data["config.yaml"], environ)
}

const helmIggy = "iggy: {address: 'iggy:8090', credentialsSecret: iggy}\n"

func TestHelmDefaults(t *testing.T) {
	t.Parallel()
	objects, l := renderChart(t, helmIggy)
	require.Equal(t, "admin:9644 kafka:9092", showPorts(objects["Service"].Spec.Ports))
	require.Equal(t, 41, objects["Deployment"].Spec.Template.Spec.GracePeriod)
	require.Equal(t, []string{"iggy:8090", "secret", "secret", ""}, []string{l.Iggy.Address, l.Iggy.Username, l.Iggy.Password, l.Iggy.Token})
}

func TestHelmClusterWithToken(t *testing.T) {
	t.Parallel()
	_, l := renderChart(t, "iggy: {address: ['a:8090', 'b:8090'], tokenSecret: iggy}")
	require.Equal(t, []string{"a:8090,b:8090", "secret"}, []string{l.Iggy.Address, l.Iggy.Token})
	require.NotContains(t, l.origin, "iggy.password")
}

func TestHelmPortsFollowTheConfiguration(t *testing.T) {
	t.Parallel()
	const external = "listeners: {external: {listen: '[::]:9094', advertise: example.com}}"
	for config, want := range map[string]struct{ named, open string }{
		"listen: 'PLAINTEXT://0.0.0.0:19092', admin.listen: ':8080', " + external: {"admin:8080 kafka:19092 kafka-9094:9094", ":19092 :9094"},
		"listen: '', advertise: '', admin: {listen: ':8081'}, " + external:        {"admin:8081 kafka-9094:9094", ":9094"},
		"registry.listen: '0.0.0.0:8081'":                                         {"admin:9644 kafka:9092 registry:8081", ":9092 :8081"},
	} {
		objects, l := renderChart(t, helmIggy+"config: {"+config+"}")
		require.Equal(t, want.named, showPorts(objects["Service"].Spec.Ports))
		require.Equal(t, want.named, showPorts(objects["Deployment"].Spec.Template.Spec.Containers[0].Ports))
		require.Equal(t, want.open, showPorts(objects["NetworkPolicy"].Spec.Ingress[0].Ports))
		require.NotContains(t, l.Server.Advertise, ":", "without a port, the gateway advertises the one that it listens on")
	}
}

func TestHelmOpensThePortOfTheRelay(t *testing.T) {
	t.Parallel()
	objects, l := renderChart(t, helmIggy)
	require.Equal(t, ":9646", showPorts(objects["NetworkPolicy"].Spec.Ingress[1].Ports))
	require.NotContains(t, objects["ConfigMap"].Data["config.yaml"], "relay_port", "the images of earlier releases refuse it")
	require.Equal(t, "10.0.0.7:9646", relayConfig(l.Config, "10.0.0.7").Listen)

	objects, l = renderChart(t, helmIggy+"config: {iggy.relay_port: 9700}")
	require.Equal(t, ":9700", showPorts(objects["NetworkPolicy"].Spec.Ingress[1].Ports))
	require.Equal(t, "10.0.0.7:9700", relayConfig(l.Config, "10.0.0.7").Listen)

	objects, l = renderChart(t, helmIggy+"config: {listen: '0.0.0.0:9646'}") // earlier charts accepted this
	require.Equal(t, ":9646", showPorts(objects["NetworkPolicy"].Spec.Ingress[1].Ports))
	require.Contains(t, relayConfig(l.Config, "10.0.0.7").Reserved, "0.0.0.0:9646")

	objects, l = renderChart(t, helmIggy+"headless: true\nconfig: {iggy.relay_port: off}")
	require.Len(t, objects["NetworkPolicy"].Spec.Ingress, 1)
	require.Empty(t, relayConfig(l.Config, "10.0.0.7").Listeners)
}

func TestHelmProbesFollowTheAdminCertificate(t *testing.T) {
	t.Parallel()
	for config, scheme := range map[string]string{"{}": "HTTP", "{admin.certificate: /tls/tls.crt}": "HTTPS"} {
		output, err := helmTemplate(t, helmIggy+"config: "+config)
		require.NoError(t, err, "%s", output)
		require.Equal(t, 2, strings.Count(string(output), "scheme: "+scheme+"}"), config)
	}
}

func TestHelmGracePeriodFollowsTheDrain(t *testing.T) {
	t.Parallel()
	for drain, want := range map[string]int{"0": 16, "1m30s": 106, "1500ms": 18, "1.5 minutes": 106, "PT1H": 3616} {
		objects, _ := renderChart(t, helmIggy+"config: {shutdown_drain: "+drain+"}")
		require.Equal(t, want, objects["Deployment"].Spec.Template.Spec.GracePeriod, drain)
	}
}

const helmScaleOut = helmIggy + "scaleOut: {enabled: true, secret: gateways}\n"

func TestHelmScaleOut(t *testing.T) {
	t.Parallel()
	objects := renderObjects(t, helmScaleOut+"config: {listeners.external: {listen: ':9094', advertise: 'kafka-$(POD_INDEX).example.com'}}")
	require.NotContains(t, objects, "Deployment")
	require.Contains(t, objects, "PodDisruptionBudget")
	require.Equal(t, "kafka", objects["StatefulSet"].Spec.ServiceName)
	pod := objects["StatefulSet"].Spec.Template.Spec
	container := pod.Containers[0]
	require.Equal(t, "admin:9644 kafka:9092 kafka-9094:9094 peer:9645", showPorts(container.Ports))
	ingress := objects["NetworkPolicy"].Spec.Ingress
	require.Equal(t, []string{":9092 :9094", ":9645"}, []string{showPorts(ingress[0].Ports), showPorts(ingress[1].Ports)})
	require.Equal(t, "kafka", ingress[1].From[0].PodSelector["matchLabels"]["app.kubernetes.io/instance"])

	// What Kubernetes does for the first pod.
	config := objects["ConfigMap"].Data["config.yaml"]
	require.Contains(t, config, "secret_file: "+container.VolumeMounts[1].MountPath+"/secret\n")
	args := strings.Join(container.Args, " ")
	for _, v := range container.Env {
		args = strings.ReplaceAll(args, "$("+v.Name+")", map[string]string{"POD_NAME": "kafka-0", "POD_INDEX": "0", "POD_IP": "10.0.0.7"}[v.Name])
	}
	flags := map[string]string{"scale_out.secret_file": write(t, strings.Repeat("s", 32))}
	for arg := range strings.FieldsSeq(args) {
		key, value, _ := strings.Cut(strings.TrimPrefix(arg, "--"), "=")
		flags[key] = value
	}
	l, err := load(write(t, config), nil, flags, gateway.Plugins())
	require.NoError(t, err)
	require.True(t, l.ScaleOut.Enabled)
	require.Zero(t, l.NodeID)
	require.Equal(t, []string{"kafka-0.default.svc.cluster.local", "kafka-0.example.com", "10.0.0.7"},
		[]string{l.Server.Advertise, l.Server.Listeners["external"].Advertise, l.ScaleOut.Advertise})
	require.Greater(t, float64(pod.GracePeriod), l.shutdownTimeout().Seconds())
}

func TestHelmRotatesTheSecretAndScalesIn(t *testing.T) {
	t.Parallel()
	output, err := helmTemplate(t, helmIggy+"scaleOut: {enabled: true, secret: new, secondSecret: old}\nreplicas: 1\nconfig: {advertise: example.com}")
	require.NoError(t, err, string(output))
	for _, want := range []string{
		"second_secret_file: /run/kafka-gateway-second/secret", "mountPath: /run/kafka-gateway-second,", `secretName: "old"`, `"--advertise=example.com"`,
	} {
		require.Contains(t, string(output), want)
	}
}

// An upgrade with --reuse-values has no section scaleOut.
func TestHelmWithoutTheScaleOutSection(t *testing.T) {
	t.Parallel()
	_, l := renderChart(t, helmIggy+"scaleOut: null")
	require.False(t, l.ScaleOut.Enabled)
}

func TestHelmRejectsValuesThatCannotWork(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"iggy: {address: [], tokenSecret: a}":                          "set iggy.address",
		"iggy: {address: 'a:1'}":                                       "set either iggy.credentialsSecret",
		"iggy: {address: 'a:1', tokenSecret: a, credentialsSecret: b}": "set either iggy.credentialsSecret",
		helmIggy + "config: {admin: {listen: ''}}":                     "config.admin.listen needs a fixed port",
		helmIggy + "config: {listen: '0.0.0.0:0'}":                     "config.listen needs a fixed port",
		helmIggy + "config: {listen: ''}":                              "config has no Kafka listener",
		helmIggy + "config: {iggy.relay_port: off}":                    "without the relay",
		helmIggy + "config: {iggy.relay_port: 0}":                      "set 1 to 65535, or off",
		helmIggy + "config: {iggy.relay_port: 70000}":                  "set 1 to 65535, or off",
		helmIggy + "config: {iggy.relay_port: '0.0.0.0:9000'}":         "set 1 to 65535, or off",
		helmIggy + "config: {iggy.relay_port: 9092}":                   "the port of a listener",
		helmIggy + "scaleOut: {enabled: true}":                         "set scaleOut.secret",
		helmIggy + "config: {scale_out.enabled: true}":                 "set scaleOut.enabled",
		helmScaleOut + "config: {advertise: example.com}":              "config.advertise must differ between pods",
		helmScaleOut + "config: {node_id: 3}":                          "remove config.node_id",
		helmScaleOut + "config: {scale_out.listen: ':0'}":              "config.scale_out.listen needs a fixed port",
	} {
		output, err := helmTemplate(t, values)
		require.Error(t, err, values)
		require.Contains(t, string(output), want)
	}
}
