//go:build clients

package containers

import (
	"cmp"
	"context"
	"crypto/rand"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/outputtest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

// engine is the address of a Docker engine.
type engine string

// environ returns the process's environment, without the user's own choice of an engine or of a project.
func (e engine) environ() []string {
	return append(slices.DeleteFunc(os.Environ(), func(variable string) bool {
		family, _, _ := strings.Cut(variable, "_")
		return slices.Contains([]string{"DOCKER", "BUILDX", "COMPOSE", "TESTCONTAINERS", "TC"}, family) &&
			!strings.HasPrefix(variable, "DOCKER_CONFIG=") // it has the plugins
	}), "DOCKER_HOST="+string(e), "BUILDX_BUILDER=default")
}

// command prepares a call of docker in the root of the repository.
func (e engine) command(args ...string) *exec.Cmd {
	cmd := exec.Command("docker", args...)
	cmd.Dir = repository.Path(".")
	cmd.Env = e.environ()
	return cmd
}

// docker makes a call that must succeed, and returns its standard output.
func (e engine) docker(t *testing.T, args ...string) string {
	t.Helper()
	return output(t, e.command(args...))
}

func output(t *testing.T, cmd *exec.Cmd) string {
	t.Helper()
	var errs strings.Builder
	cmd.Stderr = &errs
	out, err := cmd.Output()
	require.NoError(t, err, "%v\n%s%s", cmd.Args, out, &errs)
	return strings.TrimSpace(string(out))
}

// uniqueName cannot be the name of anything that the user has on the engine.
func uniqueName() string { return "test-" + strings.ToLower(rand.Text()) }

// create creates a network or a volume until the end of a test, and returns its name.
func (e engine) create(t *testing.T, kind string, flags ...string) string {
	name := uniqueName()
	e.docker(t, append([]string{kind, "create", name}, flags...)...)
	t.Cleanup(func() { assert.NoError(t, e.command(kind, "rm", name).Run()) })
	return name
}

// spec describes a container. Empty fields have the image's values.
type spec struct {
	image          string // by default, the development image
	network        string // by default, a new one without a route out
	hostname, user string
	aliases        []string
	environ        []string
	volumes        []string // paths in the container; each gets a new volume, and never a file of the host
	flags          []string
	command        []string
}

// container is a container that has been started.
type container struct {
	engine   engine
	name, ip string
	log      outputtest.Buffer
	exited   chan struct{}
	status   string // the exit status, once exited is closed
}

// start runs a container until the end of a test.
func (e engine) start(t *testing.T, s spec) *container {
	t.Helper()
	if s.network == "" {
		s.network = e.create(t, "network", "--internal")
	}
	c := &container{engine: e, name: uniqueName(), exited: make(chan struct{})}
	args := []string{"create", "--name", c.name, "--network", s.network, "--hostname", s.hostname, "--user", s.user}
	for _, alias := range s.aliases {
		args = append(args, "--network-alias", alias)
	}
	for _, variable := range s.environ {
		args = append(args, "--env", variable)
	}
	for _, path := range s.volumes {
		args = append(args, "--mount", "type=volume,target="+path)
	}
	e.docker(t, slices.Concat(args, s.flags, []string{cmp.Or(s.image, devImage)}, s.command)...)
	out, err := e.command("start", c.name).CombinedOutput()
	go c.follow()
	t.Cleanup(func() {
		assert.NoError(t, e.command("rm", "--force", "--volumes", c.name).Run())
		<-c.exited
		if t.Failed() {
			t.Log(c.log.String())
		}
	})
	require.NoError(t, err, "%s", out)
	c.ip = c.inspect(t, "{{range .NetworkSettings.Networks}}{{.IPAddress}}{{end}}")
	return c
}

// follow collects the log and the exit status. Both calls fail once the container has been removed.
func (c *container) follow() {
	defer close(c.exited)
	logs := c.engine.command("logs", "--follow", c.name)
	logs.Stdout, logs.Stderr = &c.log, &c.log
	_ = logs.Run()
	status, _ := c.engine.command("wait", c.name).Output()
	c.status = strings.TrimSpace(string(status))
}

func (c *container) inspect(t *testing.T, format string) string {
	return c.engine.docker(t, "inspect", "--format", format, c.name)
}

func (c *container) command(args ...string) *exec.Cmd {
	return c.engine.command(append([]string{"exec", "--interactive", c.name}, args...)...)
}

// run runs a command in the container, which must succeed, and returns its output.
func (c *container) run(t *testing.T, args ...string) string {
	t.Helper()
	return output(t, c.command(args...))
}

// await polls a condition for as long as the container runs.
func (c *container) await(t *testing.T, what string, holds func() bool) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	for !holds() {
		select {
		case <-c.exited:
			require.True(t, holds(), "the container has exited without %s", what)
		case <-ctx.Done():
			t.Fatal("timed out waiting for", what)
		case <-time.After(500 * time.Millisecond):
		}
	}
}

func (c *container) awaitLog(t *testing.T, text string) {
	t.Helper()
	c.await(t, text, func() bool { return strings.Contains(c.log.String(), text) })
}

// awaitHealth waits for the image's own health check.
func (c *container) awaitHealth(t *testing.T) {
	t.Helper()
	c.await(t, "a passed health check", func() bool { return c.inspect(t, "{{.State.Health.Status}}") == "healthy" })
}

// awaitExit returns the exit status.
func (c *container) awaitExit(t *testing.T) string {
	t.Helper()
	select {
	case <-c.exited:
	case <-time.After(waitLimit):
		t.Fatal("the container does not exit")
	}
	return c.status
}

// stop requires a graceful shutdown.
func (c *container) stop(t *testing.T) {
	t.Helper()
	c.engine.docker(t, "stop", "-t", "120", c.name)
	require.Equal(t, "0", c.awaitExit(t))
}
