package pages_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/porttest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
	"github.com/iggykafka/gateway/internal/test/tier"
)

// These tests follow the steps of the manual's pages, and compare the output with the page's.

var clientCommand = regexp.MustCompile(`^ *(kafka-gateway|echo|sed) `)

// terminal is a reader's shell, whose commands connect to the gateway at addr.
type terminal struct {
	t                           *testing.T
	binary, dir, addr, registry string
}

func (s terminal) shell(script string) *exec.Cmd {
	run := exec.CommandContext(s.t.Context(), "sh", "-ec", script) // #nosec G204 -- the manual's commands
	run.Dir = s.dir
	run.Env = append(processtest.Environ(s.t), "PATH="+filepath.Dir(s.binary)+":"+os.Getenv("PATH"), cli.BootstrapVar+"="+s.addr)
	return run
}

func (s terminal) run(script string) {
	out, err := s.shell(script).CombinedOutput()
	require.NoError(s.t, err, "%s", out)
}

// serve starts the binary as a gateway at addr.
func (s terminal) serve(flags ...string) {
	processtest.Program(s.binary).Start(s.t, append(flags, "--storage.backend=memory", "--admin.listen=", "--listen="+s.addr)...).AwaitReady()
}

func checkTasks(t *testing.T, binary string) {
	const payments = `kafka-gateway topics create payments; printf 'a\nb\nc\n' | kafka-gateway produce payments`
	// Each function brings about what its page starts from.
	for name, prepare := range map[string]func(terminal, pagetest.Page){
		"configure":     func(s terminal, page pagetest.Page) { page.Save(s.t, s.dir, "gateway.yaml") },
		"manage-topics": func(s terminal, _ pagetest.Page) { s.serve() },
		"quotas":        func(s terminal, _ pagetest.Page) { s.serve() },
		"reset-offsets": func(s terminal, _ pagetest.Page) {
			s.serve()
			s.run(payments + "; kafka-gateway groups reset billing --topic payments --to-offset 2 --execute")
		},
		"schema-registry": func(s terminal, page pagetest.Page) {
			page.Save(s.t, s.dir, "order.avsc")
			s.serve("--registry.listen=" + s.registry)
		},
		"transactions": func(s terminal, _ pagetest.Page) {
			s.serve()
			s.run(payments)
			producer, err := kgo.NewClient(kgo.SeedBrokers(s.addr), kgo.TransactionalID("checkout-1"), kgo.TransactionTimeout(10*time.Minute))
			require.NoError(s.t, err)
			s.t.Cleanup(producer.Close)
			require.NoError(s.t, producer.BeginTransaction())
			require.NoError(s.t, producer.ProduceSync(s.t.Context(), &kgo.Record{Topic: "payments"}).FirstErr())
		},
		"validate-records": func(s terminal, page pagetest.Page) {
			schema := page.Save(s.t, s.dir, "order.json")
			s.serve("--config", pagetest.Page(strings.ReplaceAll(string(page), "schema: order.json", "schema: "+schema)).Save(s.t, s.dir, "gateway.yaml"))
		},
	} {
		t.Run(name, func(t *testing.T) {
			page, s := pagetest.Read(t, repository.Path("docs/tasks/"+name+".md")), terminal{t, binary, t.TempDir(), porttest.Address(t), porttest.Address(t)}
			prepare(s, page)
			steps, _, _ := strings.Cut(string(page), "\n## Rename or copy a topic") // checkRecipes follows that section
			pagetest.Page(strings.ReplaceAll(steps, "127.0.0.1:8081", s.registry)).Follow(t, clientCommand, s.shell)
		})
	}
}

// The page's files are built inside this module, which has the dependencies that `go mod tidy` would add.
func TestFirstPlugin(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	page, dir := pagetest.Read(t, repository.Path("docs/start/first-plugin.md")), t.TempDir()
	program, test := page.Save(t, dir, "main.go"), page.Save(t, dir, "main_test.go")
	s := terminal{t, filepath.Join(dir, "mygateway"), dir, porttest.Address(t), ""}
	goCommand := func(args ...string) string {
		out, err := exec.CommandContext(t.Context(), "go", args...).CombinedOutput() // #nosec G204 -- the test's own arguments
		require.NoError(t, err, "%s", out)
		return string(out)
	}
	goCommand("build", "-ldflags=-s -w", "-o", s.binary, program)
	s.serve()
	page.Follow(t, clientCommand, s.shell)
	require.Contains(t, goCommand("test", "-v", "-vet=off", program, test), "--- PASS: TestEmailIsMasked")
}
