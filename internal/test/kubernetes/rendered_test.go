//go:build kubernetes

package kubernetes

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/releasetest"
)

// These texts select the manual's steps for rendered manifests.
const (
	defineApply = "helm template"
	firstCommit = "apply --set " + createStore
	nextCommit  = "apply --set " + startGateway
)

// evict asks for what a drain does to the gateway's pod.
const evict = `echo '{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": {"name": "kafka-0"}}' |
	kubectl create --raw /api/v1/namespaces/$namespace/pods/kafka-0/eviction -f -`

// Nothing is pruned, as in Argo CD by default.
func TestRenderedManifests(t *testing.T) {
	o := newOperator(t)
	o.restrict()
	o.follow(defineApply)
	o.run("image=$image-missing; " + firstCommit)
	wrong := o.run("kubectl get jobs -o name")
	o.run(firstCommit + "; kubectl delete " + wrong)
	o.follow(firstCommit)
	require.NotEqual(t, wrong, o.run("kubectl get jobs -o name"))
	o.follow(nextCommit)
	o.startClient()
	o.rehearse(secured+asAdmin, func() {
		o.run("kubectl get pods -l job-name | grep Completed")
		o.await(evict)
		o.awaitPods(1)
		o.run(nextCommit + ",config.log.level=warn,embedded.size=2Gi; kubectl rollout status statefulset/kafka")
	})
}

func TestUpgradeOfRenderedManifests(t *testing.T) {
	o := newOperator(t)
	o.restrict()
	o.follow(defineApply)
	o.run("mkdir released; cp -R '" + releasetest.Source(t, releasetest.Latest, "deploy") + "/deploy' released")
	o.lowerRequests("released/deploy")
	for _, commit := range []string{firstCommit, nextCommit} {
		o.run("(cd released; image=" + setting(t, "RELEASE_IMAGE") + "\n" + o.step(commit) + ")")
	}
	claim := o.run("kubectl get pvc kafka -o jsonpath={.metadata.uid}")
	o.startClient()
	o.rehearse(secured+asAdmin, func() {
		o.follow(nextCommit)
		require.Equal(t, setting(t, "IMAGE"), o.run("kubectl get pod kafka-0 -o jsonpath={.spec.containers[0].image}"))
		o.run("kubectl delete job kafka-init-1") // as the changelog says
		o.await(evict)
		o.awaitPods(1)
	})
	require.Equal(t, claim, o.run("kubectl get pvc kafka -o jsonpath={.metadata.uid}"))
	require.Contains(t, o.run("kubectl get pvc kafka -o jsonpath={.metadata.annotations}"), "Prune=false")
}
