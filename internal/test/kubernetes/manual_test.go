//go:build kubernetes

package kubernetes

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These texts select steps of the manual.
const (
	createStore  = "embedded.createStore=true"
	startGateway = "embedded.createStore=false"
	upgrade      = "--reuse-values --set image="
	rollback     = "helm rollback"
	checklist    = "doctor --production"
	stopGateway  = "maintenance.yaml"
	restore      = "mv restored data"
	endRestore   = "delete pod kafka-maintenance"
)

// impatient shortens a step that can only time out.
const impatient = " --timeout 5s"

func TestEmbeddedStore(t *testing.T) {
	o := newOperator(t)
	o.restrict()
	o.fails("class=mistyped\n"+o.step(createStore)+impatient, "not ready|deadline")
	o.fails(o.step(createStore), "delete the claim")
	o.run("helm uninstall kafka; kubectl delete pvc kafka")
	o.fails("image=$image-missing\n"+o.step(createStore)+impatient, "not ready|deadline")
	o.follow(createStore)
	o.fails(o.step(createStore), "already has a store")
	// The gateway does not become ready, after Helm has removed the Job.
	o.fails(o.step(startGateway)+",resources.requests.cpu=1000,checkBeforeUpgrade=false"+impatient, "not ready|deadline")
	o.run(evict)
	o.fails(o.step(upgrade), "already has a store")
	o.follow(startGateway)
	o.follow(checklist)

	o.startClient()
	o.rehearse(secured+asAdmin, func() {
		o.refused(o.step(upgrade)+",config.tls.key=/run/secrets/mistyped", "tls.key")
		for _, mistake := range []string{"fullnameOverride=other", "nameOverride=other", "embedded.existingClaim=mistyped,embedded.size=,embedded.storageClassName="} {
			o.fails(o.step(upgrade)+","+mistake, "would leave the claim kafka")
		}
		o.refused(o.step(upgrade)+"-missing"+impatient, "")
		o.declareAlice()
		o.run(o.step(upgrade) + ",embedded.size=2Gi")
		o.follow(rollback)
		o.run("size=3Gi\n" + o.step("patch pvc"))
		o.follow(upgrade)
		o.follow(rollback)
		require.Equal(t, "3Gi", o.run("kubectl get pvc kafka -o jsonpath={.spec.resources.requests.storage}"))
		o.forwardPort()
		o.connectFromOutside()
	})
}

func (o *operator) forwardPort() {
	o.manual.Save(o.t, o.dir, "local.yaml")
	o.follow("-f local.yaml")
	forward := o.command(o.t.Context(), "exec "+strings.Replace(o.step("port-forward"), " 9644", " :9644", 1)+" > forwarding")
	require.NoError(o.t, forward.Start())
	o.t.Cleanup(func() { _ = forward.Wait() }) // the test's end kills it
	o.await("grep 127.0.0.1:9095 forwarding")
	require.Contains(o.t, o.follow("-b localhost:9095"), "orders")
}

// connectFromOutside uses a cluster IP in place of a load balancer.
func (o *operator) connectFromOutside() {
	o.manual.Save(o.t, o.dir, "outside.yaml")
	o.fails(o.step("-f outside.yaml")+" --set externalService.listener=mistyped", "config.listeners.mistyped")
	o.run(o.step("-f outside.yaml") + " --set externalService.type=ClusterIP,externalService.externalTrafficPolicy=")
	o.startPod("outside", o.run("kubectl get service kafka-external -o jsonpath={.spec.clusterIP}"), "ready --wait 24h")
	o.run("kubectl exec outside -- " + o.step("-b kafka.example.com"))
}

func TestBackupRepairAndReplica(t *testing.T) {
	o := newOperator(t)
	o.restrict()
	o.fails(o.step(createStore)+",embedded.createStore=false"+impatient, "not ready|deadline")
	o.await("kubectl logs kafka-0 | grep 'contains no store'")
	o.follow(createStore)
	o.run("kubectl create quota memory --hard limits.memory=2560Mi") // for one gateway and the check
	o.follow(startGateway)
	o.follow(upgrade)
	o.follow(rollback)
	o.run("kubectl delete quota memory")
	o.startClient()
	o.run(client + "topics create orders --partitions 1" + secured + asAdmin)
	saved := o.run("seq 1000")
	o.run("seq 1000 | " + produce)
	require.Contains(t, o.follow("storage backup"), "The archive is complete")
	o.run("echo later | " + produce)

	stopWithoutClaim := regexp.MustCompile(`-e '.*'`).ReplaceAllString(o.step(stopGateway), "")
	o.run(stopWithoutClaim)
	o.run(stopWithoutClaim)
	o.run(damageStore)
	require.Contains(t, o.follow("storage repair"), "Nothing has been changed.")
	require.Contains(t, o.run(o.step("storage repair")+" --execute"), "Repaired")
	restoreOwnFile := strings.Replace(o.step(restore), "/backups/$backup", "- < $backup", 1)
	o.fails("(backup=mistyped\n"+restoreOwnFile+")", "mistyped")
	o.fails(strings.Replace(restoreOwnFile, "exec -i", "exec", 1), "add -i")
	o.run(restoreOwnFile)
	o.follow(endRestore)
	require.Equal(t, saved, o.await(consume+secured+" 2> /dev/null"))

	o.manual.Save(t, o.dir, "replica.yaml")
	o.follow("-f replica.yaml")
	o.await(o.step("admin cluster health"))
	o.await(consume + " -b kafka-replica.$domain:9093 | cmp - <(seq 1000)")

	o.run("helm uninstall kafka --wait")
	o.run(o.step(createStore) + ",embedded.createStore=false")
	require.Equal(t, saved, o.await(consume+secured+" 2> /dev/null"))
}

func TestIggy(t *testing.T) {
	o := newOperator(t)
	o.startIggy()
	o.restrict()
	o.fails("iggy=iggy:8091\n"+o.step("iggy-values.yaml")+impatient, "not ready|deadline")
	o.run(o.step("iggy-values.yaml") + " --set config.registry.listen=0.0.0.0:8081")
	o.awaitPods(2)
	o.passesChecklistOnIggy()
	o.startClient()
	o.rehearse(secured+asAdmin, func() {
		o.declareAlice()
		o.awaitPods(2)
		// Each pod must lead to the active gateway.
		o.run(`for pod in $(kubectl get pods -l app.kubernetes.io/name=kafka-gateway -o name); do
			ca=/run/secrets/kafka-tls/ca.crt
			kubectl exec -i $pod -- kafka-gateway topics list -b localhost:9093 --ca $ca --user admin --password-file /dev/stdin < admin.password
			kubectl exec -i $pod -- kafka-gateway schemas list --registry https://localhost:8081 --registry-ca $ca --registry-user admin --registry-password-file /dev/stdin < admin.password
		done`)

		o.refused(o.step("scaleOut.enabled=true")+",scaleOut.secret=mistyped"+impatient, "")
		o.follow("scaleOut.enabled=true")
		o.awaitPods(3)
		o.passesChecklistOnIggy()
		o.run("secret next --from-literal=secret=$(openssl rand -hex 32)\n" + o.step(upgrade) + ",scaleOut.secret=next,scaleOut.secondSecret=gateways")
		require.Regexp(t, `kafka-2\.gateway-test-\w+\.svc`, o.run(client+"cluster describe -b kafka-bootstrap.$domain:9093"+asAdmin))

		o.follow("replicas=1,config.advertise")
		o.awaitPods(1)
		o.follow("scaleOut.enabled=false")
		o.awaitPods(2)
	})
	require.Contains(t, o.run(client+"consume orders -o :end"+secured+asAlice), "first")
}

// passesChecklistOnIggy accepts only warnings that no values can cure: of an untested or a slow server.
func (o *operator) passesChecklistOnIggy() {
	report, _ := o.try(o.step(checklist))
	require.Regexp(o.t, "OK +encryption", report)
	for _, problem := range regexp.MustCompile(`(?m)^(WARN|FAIL).*`).FindAllString(report, -1) {
		require.Regexp(o.t, `^WARN +iggy .*(tested|storage is slow)|^FAIL +warnings .*: iggy$`, problem, report)
	}
}
