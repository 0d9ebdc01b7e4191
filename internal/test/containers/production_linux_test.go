//go:build clients

package containers

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/repository"
)

const volumePath = "/var/lib/kafka-gateway"

// startGateway returns a healthy container of the production image.
func startGateway(t *testing.T, e engine, flags string) *container {
	c := e.start(t, spec{image: productionImage, flags: strings.Fields(flags)})
	c.awaitHealth(t)
	return c
}

func (c *container) storeRecord(t *testing.T) {
	c.run(t, "kafka-gateway", "topics", "create", "orders")
	produce := c.command("kafka-gateway", "produce", "orders")
	produce.Stdin = strings.NewReader("teapot\n")
	output(t, produce)
}

func (c *container) requireRecord(t *testing.T) {
	require.Equal(t, "teapot", c.run(t, "kafka-gateway", "consume", "orders", "-o", ":end"))
}

func testUsersAndMounts(t *testing.T, e engine) {
	for name, flags := range map[string]string{
		"defaults":               "",
		"another user":           "--read-only --cap-drop ALL --user 1000123:0",
		"another user and group": "--read-only --user 1000:1000",
		"tmpfs":                  "--tmpfs " + volumePath,
		"volume at storage.dir":  "--volume " + volumePath + "/data",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const onHost = "127.0.0.1:19092" // which the commands in the container cannot reach
			c := startGateway(t, e, flags+" --env KAFKA_GATEWAY_ADVERTISE="+onHost)
			requireRoundTrip(t, onHost, c.ip+":9092")
			c.storeRecord(t)
			c.requireRecord(t)
			c.stop(t)
		})
	}
}

func testReadOnly(t *testing.T, e engine) {
	for _, s := range []spec{
		{image: devImage, flags: []string{"--read-only"}},
		{image: productionImage, flags: []string{"--read-only"}, command: []string{"--storage.dir=/data"}},
		{image: productionImage, flags: []string{"--volume", e.create(t, "volume") + ":" + volumePath + ":ro"}},
	} {
		c := e.start(t, s)
		require.Equal(t, "1", c.awaitExit(t))
		require.Contains(t, c.log.String(), "give the container a volume at /")
		require.NotContains(t, c.log.String(), "systemd")
	}
}

// testBackup runs the manual's commands on volumes of its own.
func testBackup(t *testing.T, e engine) {
	original, restored := e.create(t, "volume"), e.create(t, "volume")
	c := startGateway(t, e, "-v "+original+":"+volumePath)
	c.storeRecord(t)

	section := pagetest.Read(t, repository.Path("docs/tasks/back-up.md")).Section(t, "Back up a container")
	names := strings.NewReplacer(" kafka ", " "+c.name+" ", "restored:"+volumePath+" kafka-gateway", restored+":"+volumePath+" "+productionImage)
	script := names.Replace(strings.Join(pagetest.Page(section).Blocks(), ""))
	require.Regexp(t, "(?s)"+c.name+".*"+restored, script, "the manual's container and volume have other names")
	shell := exec.Command("sh", "-ec", script+"\ndocker run --rm -v "+restored+":/volume busybox tar -cC /volume . | tar -tv")
	shell.Dir = t.TempDir()
	shell.Env = e.environ()
	files := output(t, shell)
	require.Regexp(t, `drwx------ .* \./data/meta/\n`, files)
	require.Regexp(t, `drwx------ .* \./data/topics/\n`, files)
	startGateway(t, e, "-v "+restored+":"+volumePath).requireRecord(t)
}

func testVersionAndLicenses(t *testing.T, e engine) {
	for _, image := range []string{productionImage, devImage} {
		c := e.start(t, spec{image: image, flags: []string{"--entrypoint=kafka-gateway"}, command: []string{"version"}})
		c.awaitLog(t, version)
		dir := t.TempDir()
		e.docker(t, "cp", c.name+":/usr/share/doc/kafka-gateway/.", dir)
		require.FileExists(t, filepath.Join(dir, "LICENSE"))
		licenses, err := os.ReadFile(filepath.Join(dir, "THIRD-PARTY-LICENSES"))
		require.NoError(t, err)
		require.Regexp(t, `(?s)== go1\S+/LICENSE .*== go.uber.org/fx@`, string(licenses))
	}
}

func testComposeWithIggy(t *testing.T, e engine) {
	files := []string{"deploy/compose.yaml"}
	if out, err := e.command("run", "--rm", "--network=none", "--ulimit=memlock=-1", productionImage, "version").CombinedOutput(); err != nil {
		t.Logf("Iggy runs with the engine's limit on locked memory: %s", out)
		files = append(files, "internal/test/containers/testdata/default-limits.yaml")
	}
	testCompose(t, e, "gateway", files...)
}

// testCompose runs Compose files under a project name of its own, because it deletes the volumes.
func testCompose(t *testing.T, e engine, service string, files ...string) {
	project := uniqueName()
	compose := func(line string) string {
		cmd := e.command(strings.Fields("compose --project-name " + project + " --file " + strings.Join(files, " --file ") + " " + line)...)
		cmd.Env = append(cmd.Env, "IGGY_PASSWORD="+project)
		return output(t, cmd)
	}
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(compose("logs --tail 40"))
		}
		compose("down --volumes --rmi local")
	})
	up := func() *container {
		compose("up --wait --wait-timeout 180")
		return &container{engine: e, name: compose("ps --quiet " + service)}
	}
	compose("build --build-arg VERSION=v" + version) // as for the other images, so that the engine's cache applies
	up().storeRecord(t)
	requireRoundTrip(t, "127.0.0.1:9092", "127.0.0.1:9092")
	require.Equal(t, "teapot", e.docker(t, "run", "--rm", "--network", project+"_default", productionImage, "consume", "orders", "-o", ":end", "-b", service+":9094"))
	compose("kill " + service)
	compose("down")
	up().requireRecord(t)
}
