package app

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.yaml.in/yaml/v3"
)

// These tests cover what tools such as Argo CD depend on, which only render the chart.

// renderedObject is the identity of an object.
type renderedObject struct {
	Kind     string
	Metadata struct{ Name, Namespace string }
}

func listObjects(t *testing.T, rendered []byte) (objects []renderedObject) {
	for documents := yaml.NewDecoder(bytes.NewReader(rendered)); ; {
		var o renderedObject
		err := documents.Decode(&o)
		if errors.Is(err, io.EOF) {
			return objects
		}
		require.NoError(t, err)
		objects = append(objects, o)
	}
}

func jobName(t *testing.T, rendered []byte) string {
	for _, o := range listObjects(t, rendered) {
		if o.Kind == "Job" {
			return o.Metadata.Name
		}
	}
	require.FailNow(t, "the chart has rendered no Job")
	return ""
}

const createStore = "--set=embedded.createStore=true"

func TestHelmObjectsStateTheirNamespace(t *testing.T) {
	t.Parallel()
	const all = "--set=monitoring.enabled=true"
	for _, rendered := range [][]byte{
		mustRender(t, helmEmbedded, all, "--namespace=123", createStore),
		mustRender(t, helmIggy, all, "--namespace=123", "--is-upgrade"),
		mustRender(t, helmNodePorts, all, "--namespace=123"),
	} {
		require.NotContains(t, string(rendered), "namespace: 123", "Kubernetes refuses a number")
		for _, o := range listObjects(t, rendered) {
			require.Equal(t, "123", o.Metadata.Namespace, "%s/%s", o.Kind, o.Metadata.Name)
		}
	}
}

func TestHelmClaimIsNeverPruned(t *testing.T) {
	t.Parallel()
	annotations := renderedField(t, mustRender(t, helmEmbedded), "PersistentVolumeClaim/kafka", "metadata.annotations")
	require.YAMLEq(t, `{argocd.argoproj.io/sync-options: "Prune=false,Delete=false", helm.sh/resource-policy: keep}`, annotations)
}

func TestHelmSelectorsIgnoreTheJob(t *testing.T) {
	t.Parallel()
	rendered := mustRender(t, helmEmbedded+"podLabels: {team: data}", createStore)
	require.YAMLEq(t, "{app.kubernetes.io/name: kafka-gateway-init, app.kubernetes.io/instance: kafka, team: data}",
		renderedField(t, rendered, "Job/"+jobName(t, rendered), "spec.template.metadata.labels"))
	require.YAMLEq(t, "{app.kubernetes.io/name: kafka-gateway, app.kubernetes.io/instance: kafka}",
		renderedField(t, rendered, "PodDisruptionBudget/kafka", "spec.selector.matchLabels"))
}

func TestHelmJobIsNamedAfterItsPod(t *testing.T) {
	t.Parallel()
	name := func(flags ...string) string {
		return jobName(t, mustRender(t, helmEmbedded, append(flags, createStore)...))
	}
	first := name()
	require.Regexp(t, `^kafka-init-1-[0-9a-f]{8}$`, first)
	require.Equal(t, first, name(), "a sync without a change must not run the Job again")
	for _, change := range []string{"image=gateway:2", "config.log.level=debug", "podLabels.team=data", "nodeSelector.zone=a"} {
		require.NotEqual(t, first, name("--set="+change), change)
	}
	const longestRevision = len("999") - len("1")
	require.LessOrEqual(t, len(name("--set=fullnameOverride="+strings.Repeat("a", 52)))+longestRevision, 63)
}

func TestHelmCheckHasItsOwnLimits(t *testing.T) {
	t.Parallel()
	for values, want := range map[string]string{
		"": "limits: {memory: 256Mi}",
		"resources: {limits: {cpu: 8, memory: 16Gi}}": "limits: {memory: 256Mi, cpu: 100m}",
	} {
		var containers []struct{ Resources yaml.Node }
		field := renderedField(t, mustRender(t, helmEmbedded+values, "--is-upgrade"), "Pod/kafka-check", "spec.containers")
		require.NoError(t, yaml.Unmarshal([]byte(field), &containers))
		resources, err := yaml.Marshal(&containers[0].Resources)
		require.NoError(t, err)
		require.YAMLEq(t, want+"\nrequests: {cpu: 100m, memory: 64Mi}", string(resources))
	}
}
