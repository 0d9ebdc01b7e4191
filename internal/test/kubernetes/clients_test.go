//go:build kubernetes

package kubernetes

import (
	"bufio"
	"fmt"
	"io"
	"strings"

	"github.com/stretchr/testify/require"
)

const (
	asAdmin = " --ca ca.crt --user admin --password-file admin.password"
	asAlice = " --ca ca.crt --user alice --password-file alice.password"
	secured = " -b kafka.$domain:9093"
	// client begins a command in the pod of startClient.
	client = "kubectl exec -i client -- kafka-gateway "

	produce = client + "produce orders" + secured + asAdmin
	consume = client + "consume orders -o :end -f '%v\\n'" + asAdmin
)

// startPod runs a command of the gateway in a pod, for which kafka.example.com is at the address outside.
func (o *operator) startPod(name, outside, args string) {
	o.run(fmt.Sprintf(`sed "s|NAME|%[1]s|; s|IMAGE|$image|; s|OUTSIDE|%s|; s|ARGS|['%s']|" client.yaml | kubectl apply -f -
		kubectl wait --for condition=Ready --timeout 5m pod/%[1]s`, name, outside, strings.Join(strings.Fields(args), "', '")))
}

func (o *operator) startClient() { o.startPod("client", "127.0.0.1", "ready --wait 24h") }

// rehearse runs changes under producers and a consumer group, which must lose, repeat and reorder nothing.
func (o *operator) rehearse(connection string, changes func()) {
	o.startPod("rehearsal", "127.0.0.1", "rehearse --duration 8h"+connection)
	o.await("kubectl logs rehearsal | grep USR1")
	logs := o.command(o.t.Context(), "exec kubectl logs --follow rehearsal")
	changes()

	pipe, err := logs.StdoutPipe()
	require.NoError(o.t, err)
	require.NoError(o.t, logs.Start())
	o.t.Cleanup(func() { _ = logs.Wait() }) // only the report matters
	output := bufio.NewReader(pipe)
	_, err = output.Peek(1) // the log goes with the pod, so it must be open first
	require.NoError(o.t, err)
	o.run("kubectl delete pod rehearsal")
	report, err := io.ReadAll(output)
	require.NoError(o.t, err)
	require.Regexp(o.t, "Verdict +PASSED", string(report))
	o.t.Logf("%s", report)
}

// awaitPods waits until the release has a number of pods, all ready. Helm does not wait for old ones to end.
func (o *operator) awaitPods(n int) {
	o.await(fmt.Sprintf(`pods=$(kubectl get pods --no-headers -l app.kubernetes.io/instance=kafka,app.kubernetes.io/name=kafka-gateway,'!job-name')
		[ $(wc -l <<< "$pods") = %[1]d ] && [ $(grep -c '1/1 *Running' <<< "$pods") = %[1]d ]`, n))
}

// declareAlice follows the manual's steps for topics, users and ACLs.
func (o *operator) declareAlice() {
	o.follow("scram alice")
	o.follow("scram alice")
	o.manual.Save(o.t, o.dir, "topics.yaml")
	o.refused(o.step("-f topics.yaml")+" --set config.startup_topics.orders.partitons=3", "partitons")
	o.follow("-f topics.yaml")
	good := o.run("helm get metadata kafka | sed -n 's/^REVISION: //p'")
	o.refused(o.step(rollback), "partitons") // the previous revision is the mistake
	o.run(o.step(rollback) + " " + good)
	o.fails("image=$image-missing\n"+o.step("job/kafka-acls")+" --timeout 1s", "timed out")
	o.follow("job/kafka-acls")
	o.follow("job/kafka-acls")
	o.await("echo first | " + client + "produce orders" + secured + asAlice)
	o.fails(client+"topics create other"+secured+asAlice, "(?i)authoriz")
}

// refused runs an upgrade or a rollback with a mistake, which must leave the gateways and their configuration alone.
func (o *operator) refused(change, want string) {
	const state = "kubectl get deployments,statefulsets,configmaps -o 'jsonpath={.items[*].metadata.generation} {.items[*].data}'"
	before := o.run(state)
	o.fails(change+" || { kubectl logs kafka-check; false; }", "(?s)kafka-check.*"+want)
	require.Equal(o.t, before, o.run(state))
}
