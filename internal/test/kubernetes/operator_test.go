//go:build kubernetes

package kubernetes

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/internal/test/pagetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// operator is a shell, with a directory and a namespace of its own.
type operator struct {
	t       *testing.T
	dir     string
	environ []string
	manual  pagetest.Page
}

func setting(t *testing.T, name string) string {
	value := os.Getenv("KAFKA_GATEWAY_TEST_" + name)
	require.NotEmpty(t, value, "set KAFKA_GATEWAY_TEST_%s; see doc.go", name)
	return value
}

// newOperator creates the namespace, and follows the manual's preparations.
func newOperator(t *testing.T) *operator {
	t.Parallel()
	root, err := filepath.Abs("../../..")
	require.NoError(t, err)
	o := &operator{t: t, dir: t.TempDir()}
	for _, page := range []string{"kubernetes", "kubernetes-clients", "kubernetes-data"} {
		o.manual += pagetest.Read(t, filepath.Join(root, "docs/tasks", page+".md"))
	}
	o.manual += pagetest.Read(t, filepath.Join(root, "deploy/helm/kafka-gateway/README.md"))
	o.environ = []string{ // no inherited variable may name another cluster
		"PATH=" + root + "/bin:" + os.Getenv("PATH"), "HOME=" + o.dir, "KUBECONFIG=" + o.dir + "/kubeconfig",
		"root=" + root, "cluster=" + setting(t, "KUBECONFIG"), "image=" + setting(t, "IMAGE"), "class=" + setting(t, "STORAGE_CLASS"),
		"size=1Gi", "iggy=iggy:8090",
	}
	o.write("session", "")
	o.run(`umask 077; kubectl --kubeconfig "$cluster" config view --minify --flatten > kubeconfig`)
	namespace := o.run(`echo '{"apiVersion": "v1", "kind": "Namespace", "metadata": {"generateName": "gateway-test-"}}' | kubectl create -f - -o jsonpath={.metadata.name}`)
	o.environ = append(o.environ, "namespace="+namespace)
	t.Cleanup(o.cleanUp)
	o.run(`kubectl config set-context --current --namespace $namespace
		cp -R "$root/deploy" "$root"/internal/test/kubernetes/testdata/* .`)
	o.lowerRequests("deploy")
	o.follow("secret()")
	o.follow("credentials.sh --names")
	o.follow("secret kafka-users")
	o.run(`echo alice-secret > alice.password; secret client --from-file=ca.crt --from-file=admin.password --from-file=alice.password`)
	return o
}

// lowerRequests lets all tests fit on a small cluster.
func (o *operator) lowerRequests(deploy string) {
	o.run(`sed -i.orig 's/cpu: 250m, memory: 1Gi/cpu: 100m, memory: 128Mi/' ` + deploy + `/helm/kafka-gateway/values.yaml`)
}

func (o *operator) cleanUp() {
	if o.t.Failed() {
		output, _ := o.command(context.Background(), `kubectl -n $namespace get pods,services,pvc; kubectl -n $namespace events --types Warning | tail -n 15
			for pod in $(kubectl -n $namespace get pods -o name); do kubectl -n $namespace logs --prefix --all-containers --tail 15 $pod || true; done`).CombinedOutput()
		o.t.Logf("%s", output)
	}
	output, err := o.command(context.Background(), "kubectl delete namespace $namespace --wait=false").CombinedOutput()
	require.NoError(o.t, err, "%s", output)
}

// command returns a script that has the variables and functions that the manual's earlier steps have defined.
func (o *operator) command(ctx context.Context, script string) *exec.Cmd {
	const session = ". ./session; trap '{ declare -p domain backup || true; declare -f; } > session 2> /dev/null' EXIT\n"
	c := exec.CommandContext(ctx, "bash", "-ec", session+script) // #nosec G204 -- the test's own commands
	c.Dir, c.Env = o.dir, o.environ
	c.WaitDelay = time.Minute
	return c
}

func (o *operator) try(script string) (string, error) {
	o.t.Helper()
	o.t.Log(time.Now().Format(time.TimeOnly), strings.TrimSpace(script))
	output, err := o.command(o.t.Context(), script).CombinedOutput()
	return strings.TrimSpace(string(output)), err
}

func (o *operator) run(script string) string {
	o.t.Helper()
	output, err := o.try(script)
	require.NoError(o.t, err, output)
	return output
}

// fails runs a mistake, whose output must match a regular expression.
func (o *operator) fails(script, want string) {
	o.t.Helper()
	output, err := o.try(script)
	require.Error(o.t, err, output)
	require.Regexp(o.t, want, output)
}

// await repeats a script until it succeeds.
func (o *operator) await(script string) string {
	o.t.Helper()
	for deadline := time.Now().Add(5 * time.Minute); ; time.Sleep(3 * time.Second) {
		output, err := o.try(script)
		if err == nil {
			return output
		}
		require.True(o.t, time.Now().Before(deadline), output)
	}
}

// step returns the manual's first block of commands that contains a text.
func (o *operator) step(text string) string {
	o.t.Helper()
	return o.manual.Block(o.t, text)
}

func (o *operator) follow(text string) string {
	o.t.Helper()
	return o.run(o.step(text))
}

func (o *operator) write(name, content string) {
	require.NoError(o.t, os.WriteFile(filepath.Join(o.dir, name), []byte(content), 0o600))
}

// restrict makes the namespace refuse new pods that break the "restricted" Pod Security Standard.
func (o *operator) restrict() {
	o.run("kubectl label namespace $namespace pod-security.kubernetes.io/enforce=restricted")
}

// startIggy starts a server with the production settings, and writes iggy.token.
func (o *operator) startIggy() {
	o.run(fmt.Sprintf(`deploy/production/credentials.sh --names iggy
		secret iggy-tls --from-file=iggy/tls.crt --from-file=iggy/tls.key
		kubectl create configmap iggy --from-env-file deploy/production/iggy-0.10.env
		sed 's|IMAGE|%s|' iggy.yaml | kubectl apply -f -
		kubectl wait --for condition=Ready --timeout 5m pod/iggy`, setting(o.t, "IGGY_IMAGE")))
	recipe := pagetest.Read(o.t, "../../../docs/tasks/run-on-iggy.md").Block(o.t, "user create")
	o.run(strings.Replace(recipe, "docker exec iggy", "kubectl exec iggy --", 1))
}
