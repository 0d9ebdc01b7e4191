package app

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// clusterWithPods starts a fake Kubernetes API server, whose only object is the StatefulSet kafka.
// That asks for a number of replicas, and has a number of pods, including those that are shutting down.
// It returns the flags with which the chart can look that object up.
func clusterWithPods(t *testing.T, replicas, pods int) []string {
	resources := func(groupVersion string, kinds ...string) string {
		var list []string
		for _, kind := range kinds {
			list = append(list, fmt.Sprintf(`{"name": "%ss", "kind": %q, "namespaced": true}`, strings.ToLower(kind), kind))
		}
		return fmt.Sprintf(`{"groupVersion": %q, "resources": [%s]}`, groupVersion, strings.Join(list, ","))
	}
	group := func(name string) string {
		return fmt.Sprintf(`{"name": %q, "versions": [{"groupVersion": "%[1]s/v1", "version": "v1"}]}`, name)
	}
	responses := map[string]string{
		"/version":                   `{"major": "1", "minor": "34", "gitVersion": "v1.34.0"}`,
		"/api":                       `{"versions": ["v1"]}`,
		"/apis":                      fmt.Sprintf(`{"groups": [%s, %s, %s]}`, group("apps"), group("policy"), group("networking.k8s.io")),
		"/api/v1":                    resources("v1", "ConfigMap", "Service", "ServiceAccount"),
		"/apis/apps/v1":              resources("apps/v1", "StatefulSet"),
		"/apis/policy/v1":            resources("policy/v1", "PodDisruptionBudget"),
		"/apis/networking.k8s.io/v1": resources("networking.k8s.io/v1", "NetworkPolicy"),
		"/apis/apps/v1/namespaces/default/statefulsets/kafka": fmt.Sprintf(
			`{"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "kafka"}, "spec": {"replicas": %d}, "status": {"replicas": %d}}`,
			replicas, pods),
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		response, found := responses[r.URL.Path]
		if !found {
			http.NotFound(w, r)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		_, _ = io.WriteString(w, response)
	}))
	t.Cleanup(server.Close)
	kubeconfig := write(t, fmt.Sprintf(`
current-context: fake
contexts: [{name: fake, context: {cluster: fake}}]
clusters: [{name: fake, cluster: {server: %q}}]
`, server.URL))
	return []string{"--kubeconfig=" + kubeconfig, "--dry-run=server", "--is-upgrade", "--disable-openapi-validation"}
}

func TestHelmKeepsTheServicesOfRemovedPodsUntilTheNextUpgrade(t *testing.T) {
	t.Setenv("KUBECACHEDIR", t.TempDir())
	for name, tc := range map[string]struct{ live, pods, wanted, services int }{
		"fewer pods":                      {live: 3, pods: 3, wanted: 2, services: 3},
		"an upgrade while pods shut down": {live: 2, pods: 4, wanted: 2, services: 4},
		"the next upgrade":                {live: 2, pods: 2, wanted: 2, services: 2},
		"more pods":                       {live: 2, pods: 2, wanted: 4, services: 4},
	} {
		t.Run(name, func(t *testing.T) {
			flags := append(clusterWithPods(t, tc.live, tc.pods), fmt.Sprint("--set=replicas=", tc.wanted))
			rendered := mustRender(t, helmNodePorts, flags...)

			var services []string
			for _, object := range listObjects(t, rendered) {
				if object.Kind == "Service" {
					services = append(services, object.Metadata.Name)
				}
			}
			want := []string{"kafka", "kafka-bootstrap", "kafka-pods"}
			for index := range tc.services {
				want = append(want, fmt.Sprintf("kafka-%d", index), fmt.Sprintf("kafka-%d-external", index))
			}
			require.ElementsMatch(t, want, services)
			require.YAMLEq(t, fmt.Sprint(tc.wanted), renderedField(t, rendered, "StatefulSet/kafka", "spec.replicas"))
		})
	}
}
