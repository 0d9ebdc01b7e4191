package app

import (
	"bytes"
	"path"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/test/pagetest"
)

const (
	helmEmbedded  = "embedded: {enabled: true, size: 10Gi}\n"
	helmPlacement = `nodeSelector: {pool: kafka}
tolerations: [{key: kafka, operator: Exists}]
priorityClassName: high
affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: zone, labelSelector: {matchLabels: {app: primary}}}]}}
`
	helmNodePorts = helmScaleOut + `config: {listeners.external: {listen: ':9094', advertise: 'example.com:3009$(POD_INDEX)', protocol: PLAINTEXT}}
externalService: {listener: external, type: NodePort, annotations: {name: $(POD_NAME).example.com}}
`
)

// renderedField returns a field of an object, which is named as in Service/kafka, as YAML.
func renderedField(t *testing.T, rendered []byte, object, field string) string {
	for documents := yaml.NewDecoder(bytes.NewReader(rendered)); ; {
		var found map[string]any
		require.NoError(t, documents.Decode(&found), "no %s", object)
		if path.Join(found["kind"].(string), found["metadata"].(map[string]any)["name"].(string)) != object {
			continue
		}
		var value any = found
		for name := range strings.SplitSeq(field, ".") {
			value = value.(map[string]any)[name]
		}
		text, err := yaml.Marshal(value)
		require.NoError(t, err)
		return string(text)
	}
}

func mustRender(t *testing.T, values string, flags ...string) []byte {
	output, err := helmTemplate(t, values, flags...)
	require.NoError(t, err, "%s", output)
	return output
}

// manualValues returns the flag for a file of values that a page of the manual shows.
func manualValues(t *testing.T, page, file string) string {
	return "--values=" + pagetest.Page(manualPage(t, page)).Save(t, t.TempDir(), file)
}

func TestHelmEmbeddedStore(t *testing.T) {
	t.Parallel()
	objects := renderObjects(t, helmEmbedded)
	l := loadDeployed(t, objects["ConfigMap"].Data["config.yaml"], nil)
	require.Equal(t, "embedded", l.Storage.Backend)
	require.True(t, l.Storage.Sync)
	require.Empty(t, l.otherBackendSettings())
	container := objects["StatefulSet"].Spec.Template.Spec.Containers[0]
	require.Equal(t, []struct{ Name string }{{"GATEWAY_POD_IP"}}, container.Env)
	require.Equal(t, []string{"data", path.Dir(l.Storage.Dir)}, []string{container.VolumeMounts[1].Name, container.VolumeMounts[1].MountPath})

	restored := mustRender(t, "embedded: {enabled: true, existingClaim: restored}")
	require.NotContains(t, string(restored), "kind: PersistentVolumeClaim")
	require.Contains(t, renderedField(t, restored, "StatefulSet/kafka", "spec.template.spec.volumes"), "claimName: restored")
	require.YAMLEq(t, "1", renderedField(t, restored, "StatefulSet/kafka", "spec.replicas"))
	require.YAMLEq(t, "0", renderedField(t, mustRender(t, helmEmbedded+"replicas: 0"), "StatefulSet/kafka", "spec.replicas"))
	require.YAMLEq(t, "2", renderedField(t, mustRender(t, helmIggy), "Deployment/kafka", "spec.replicas"))
}

func TestHelmRefusesPodVariablesAfterScaleOut(t *testing.T) {
	t.Parallel()
	for _, config := range []string{
		"config: {advertise: $(POD_NAME).example.com}",
		"config: {listeners.external: {listen: ':9094', advertise: 'kafka-$(POD_INDEX).example.com'}}",
	} {
		mustRender(t, helmScaleOut+config, "--is-upgrade")
		output, err := helmTemplate(t, helmIggy+config, "--is-upgrade")
		require.Error(t, err)
		require.Contains(t, string(output), "only with scaleOut")
	}
}

func TestHelmReplica(t *testing.T) {
	t.Parallel()
	objects := renderObjects(t, helmEmbedded, manualValues(t, "tasks/kubernetes-data.md", "replica.yaml"))
	// The files exist only where the pod mounts a Secret.
	s, config := newSite(t), objects["ConfigMap"].Data["config.yaml"]
	s.write("password", "secret")
	for _, mount := range objects["StatefulSet"].Spec.Template.Spec.Containers[0].VolumeMounts {
		if strings.HasPrefix(mount.MountPath, "/run/secrets/") {
			config = strings.ReplaceAll(config, mount.MountPath+"/", s.dir+"/")
		}
	}
	l := loadDeployed(t, config, nil)
	require.Equal(t, "embedded", l.Storage.Backend)
	require.Equal(t, []string{"kafka:9093"}, l.Replica.Source)
	require.Equal(t, []string{s.path("ca.crt"), s.path("password")}, []string{l.Replica.CA, l.Replica.PasswordFile})
}

func TestHelmPlacement(t *testing.T) {
	t.Parallel()
	for values, workload := range map[string]string{helmIggy: "Deployment/kafka", helmScaleOut: "StatefulSet/kafka", helmEmbedded: "StatefulSet/kafka"} {
		rendered := mustRender(t, values+helmPlacement+"podAnnotations: {team: data, scrape: 'true'}")
		for line := range strings.Lines(helmPlacement) {
			name, want, _ := strings.Cut(line, ": ")
			require.YAMLEq(t, want, renderedField(t, rendered, workload, "spec.template.spec."+name))
		}
		require.Regexp(t, `^checksum/config: \w+\nscrape: "true"\nteam: data\n$`, renderedField(t, rendered, workload, "spec.template.metadata.annotations"))
	}
}

func TestHelmSecretsAndOutsideClients(t *testing.T) {
	t.Parallel()
	values := helmEmbedded + deployFile(t, "production/secure-values.yaml")
	outside := manualValues(t, "tasks/kubernetes-clients.md", "outside.yaml")
	objects := renderObjects(t, values, outside)
	l := loadDeployed(t, objects["ConfigMap"].Data["config.yaml"], nil)
	mounts := objects["StatefulSet"].Spec.Template.Spec.Containers[0].VolumeMounts
	require.Equal(t, []string{path.Dir(l.TLS.Key), path.Dir(l.SASL.Users.UsersFile)}, []string{mounts[2].MountPath, mounts[3].MountPath})
	require.YAMLEq(t, `{type: LoadBalancer, externalTrafficPolicy: Local, ports: [{name: kafka, port: 9094, targetPort: 9094}],
		selector: {app.kubernetes.io/name: kafka-gateway, app.kubernetes.io/instance: kafka}}`,
		renderedField(t, mustRender(t, values, outside), "Service/kafka-external", "spec"))
}

func TestHelmGivesEachActiveGatewayAnExternalService(t *testing.T) {
	t.Parallel()
	rendered := mustRender(t, helmNodePorts)
	for _, index := range []string{"0", "1"} {
		field := func(name string) string { return renderedField(t, rendered, "Service/kafka-"+index+"-external", name) }
		require.YAMLEq(t, "[{name: kafka, port: 3009"+index+", nodePort: 3009"+index+", targetPort: 9094}]", field("spec.ports"))
		require.Contains(t, field("spec.selector"), "statefulset.kubernetes.io/pod-name: kafka-"+index)
		require.YAMLEq(t, "true", field("spec.publishNotReadyAddresses"))
		require.YAMLEq(t, "name: kafka-"+index+".example.com", field("metadata.annotations"))
	}
}

func TestHelmRefusesValuesThatItWouldIgnore(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		helmIggy + "replicaCount: 3":                             "replicaCount",
		helmIggy + "monitoring: {enable: true}":                  "enable",
		helmIggy + "embedded: {size: 1Gi}":                       "set embedded.enabled",
		helmIggy + "externalService: {type: NodePort}":           "set externalService.listener",
		helmIggy + "externalService: {listener: typo}":           "needs config.listeners.typo.advertise",
		helmIggy + helmEmbedded:                                  "embedded.enabled excludes",
		helmEmbedded + "scaleOut: {enabled: true}":               "embedded.enabled excludes",
		helmEmbedded + "replicas: 2":                             "only one pod",
		helmEmbedded + "config: {storage.backend: memory}":       "must be on the claim",
		helmEmbedded + "config: {storage: {dir: /tmp/data}}":     "must be on the claim",
		"embedded: {enabled: true}":                              "set embedded.size",
		"embedded: {enabled: true, existingClaim: a, size: 1Gi}": "embedded.existingClaim excludes",
	} {
		output, err := helmTemplate(t, values)
		require.Error(t, err, values)
		require.Contains(t, string(output), want)
	}
}

// An upgrade with --reuse-values lacks the values that an earlier chart did not have.
func TestHelmWithTheValuesOfAnEarlierChart(t *testing.T) {
	t.Parallel()
	without := "embedded: null\nexternalService: null\nsecrets: null\nnodeSelector: null\ntolerations: null\naffinity: null\n" +
		"priorityClassName: null\npodAnnotations: null\npodLabels: null\npodSecurityContext: null\nsecurityContext: null\nreplicas: 2\n"
	require.Equal(t, string(mustRender(t, helmIggy)), string(mustRender(t, helmIggy+without)))
}

func TestHelmAddressesOutliveThePods(t *testing.T) {
	t.Parallel()
	for _, values := range []string{helmEmbedded, helmIggy} {
		rendered := mustRender(t, values)
		require.YAMLEq(t, "kafka-bootstrap.default.svc.cluster.local", renderedField(t, rendered, "Service/kafka", "spec.externalName"))
		require.NotRegexp(t, "clusterIP|publishNotReady", renderedField(t, rendered, "Service/kafka-bootstrap", "spec"))
		require.YAMLEq(t, "AlwaysAllow", renderedField(t, rendered, "PodDisruptionBudget/kafka", "spec.unhealthyPodEvictionPolicy"))
	}
	// Clients and certificates may have the names of pods.
	for _, values := range []string{helmScaleOut, helmIggy + "headless: true", helmEmbedded + "config: {advertise: kafka-0.kafka.default.svc}"} {
		require.YAMLEq(t, "None", renderedField(t, mustRender(t, values), "Service/kafka", "spec.clusterIP"))
	}
	const tls = helmScaleOut + "config: {protocol: SASL_SSL}"
	require.Contains(t, string(mustRender(t, tls)), "--advertise=$(POD_NAME).kafka.default.svc")
	require.Contains(t, string(mustRender(t, tls, "--set=scaleOut.stableNames=true")), "--advertise=$(POD_NAME).default.svc")
}

func TestHelmNamesLabelsAndSecurityContext(t *testing.T) {
	t.Parallel()
	const values = helmEmbedded + "enabled: true\npodLabels: {team: data}\npodSecurityContext: {enabled: false}\n"
	for override, name := range map[string]string{"nameOverride: bus": "kafka-bus", "fullnameOverride: bus": "bus"} {
		rendered := mustRender(t, values+override, "--is-upgrade")
		require.NotRegexp(t, `(?m)^  name: kafka$|65532`, string(rendered))
		require.YAMLEq(t, "data", renderedField(t, rendered, "StatefulSet/"+name, "spec.template.metadata.labels.team"))
		require.Contains(t, renderedField(t, rendered, "StatefulSet/"+name, "spec.template.spec.volumes"), "claimName: "+name)
		require.NotContains(t, renderedField(t, rendered, "Pod/"+name+"-check", "spec.volumes"), "claimName", "the gateway has the claim")
	}
}
