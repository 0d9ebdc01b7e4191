package app

import (
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/internal/container"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestCommandsReachTheGatewayBesideThem(t *testing.T) {
	onHost := porttest.Address(t)
	environ := []string{"KAFKA_GATEWAY_STORAGE__BACKEND=memory", "KAFKA_GATEWAY_ADMIN__LISTEN=", "KAFKA_GATEWAY_ADVERTISE=" + onHost, "KAFKA_GATEWAY_LISTEN=" + porttest.Address(t)}
	addr, rest := serveInEnviron(t, environ...)
	require.Empty(t, rest, "only the development image prints Kafka's lines")
	for _, line := range []string{"topics create orders", "produce orders -b " + addr, "groups list", "cluster health"} {
		got := executeAs(t, environ, "teapot\n", "kafka-gateway "+line)
		require.Zero(t, got.code, "%s: %v", line, got)
	}
	require.Contains(t, executeAs(t, environ, "", "kafka-gateway consume orders -o :end").out, "teapot")
	require.Regexp(t, "WARN +gateways +clients are sent to "+onHost, executeAs(t, environ, "", "kafka-gateway cluster health").out)
	require.Regexp(t, "FAIL +advertised +clients are sent to "+onHost, executeAs(t, environ, "", "kafka-gateway doctor -b "+addr).out)
}

func TestMountedConfigurationIsChecked(t *testing.T) {
	t.Parallel()
	environ := []string{container.VolumeVar + "=/var/lib/kafka-gateway"}
	require.Contains(t, deployFile(t, "Dockerfile"), environ[0])
	require.Empty(t, loadDeployed(t, deployFile(t, "container.yaml"), environ).containerMistakes(environ))

	mounted := loadDeployed(t, "groups: {coordinator: durable}\nstorage: {dir: /not-a-volume}", environ)
	require.Empty(t, mounted.containerMistakes(nil))
	found := mounted.containerMistakes(environ)
	require.Len(t, found, 2)
	require.Contains(t, found[0].Text, "serves nobody outside")
	require.Contains(t, found[1].Text, "outside the volume")
	require.Contains(t, found[1].Remedy, "docker cp")
}

func TestPermissionErrorNamesTheUsers(t *testing.T) {
	t.Parallel()
	volume, l := t.TempDir(), loaded{Config: DefaultConfig()}
	l.Storage.Dir = filepath.Join(volume, "data")
	denied := &fs.PathError{Op: "mkdir", Path: l.Storage.Dir, Err: fs.ErrPermission}
	require.Same(t, denied, l.explainOwner(denied, nil), "an error about another file")
	err := l.explainOwner(fmt.Errorf("storage.dir cannot be used: %w", denied), []string{container.VolumeVar + "=" + volume})
	require.ErrorContains(t, err, fmt.Sprintf("runs as user %d, and %s belongs to user %[1]d", os.Geteuid(), volume))
	require.ErrorContains(t, err, fmt.Sprintf("chown -R %d:%d %q", os.Geteuid(), os.Getegid(), volume))
}

func TestAdviceFitsTheSandbox(t *testing.T) {
	t.Parallel()
	for _, c := range []struct {
		cause       error
		dir         string
		inContainer bool
		want        string
	}{
		{syscall.EROFS, "/mnt/kafka", false, "add ReadWritePaths=/mnt/kafka to"},
		{syscall.EROFS, "/mnt/kafka", true, "system\ngive the container a volume at /mnt/kafka,"},
		{syscall.EACCES, "/home/kafka", false, "ProtectHome="},
		{syscall.EACCES, "/home/kafka", true, "denied$"},
		{syscall.EACCES, "/homework", false, "denied$"},
	} {
		require.Regexp(t, c.want, explainSandbox(fmt.Errorf("storage.dir cannot be used: %w", c.cause), c.dir, c.inContainer).Error())
	}
}

func TestDoctorLooksInsideAStickyDirectory(t *testing.T) {
	t.Parallel()
	l := loaded{Config: DefaultConfig()}
	l.Storage.Dir = t.TempDir()
	require.Equal(t, l.Storage.Dir, l.files()[0].Path)
	require.NoError(t, os.Chmod(l.Storage.Dir, fs.ModeSticky|0o777))
	require.Equal(t, filepath.Join(l.Storage.Dir, "meta"), l.files()[0].Path)
}
