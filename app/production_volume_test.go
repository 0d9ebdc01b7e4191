package app

import (
	"errors"
	"os"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/doctor"
	"github.com/iggykafka/gateway/app/internal/resources"
)

// A renamed directory takes the place of the volume that docs/tasks/volume.md moves.
func TestProductionOnAVolume(t *testing.T) {
	t.Parallel()
	s := newSite(t)
	firstDir, spareDir := s.path("first"), s.path("spare")
	first, spare := s.configure("volume.yaml", "--storage.dir="+firstDir), s.configure("volume.yaml", "--storage.dir="+spareDir)
	require.Contains(t, manualPage(t, "tasks/volume.md"), " kafka-gateway storage init --config ")
	created := s.run("", append([]string{"storage", "init"}, first.flags...)...)
	require.Equal(t, exitOK, created.code, created.err)
	stop := first.start()
	first.serveAlice()
	first.must("admin", "", "topics create copied --replicas 3 --set min.insync.replicas=2")
	first.must("admin", "safe\n", "produce copied")
	first.passesChecklist(t)
	stop()

	refused := s.run("", spare.flags...)
	require.Equal(t, exitFailed, refused.code)
	require.Contains(t, refused.err, spareDir+" contains no store")
	require.NoError(t, os.Rename(firstDir, spareDir))
	spare.start()
	spare.await("admin", "cluster health", "")
	spare.await("alice", "consume orders -o :end", "hello")
	spare.await("admin", "consume copied -o :end", "safe")
}

func TestChecklistNamesTheFileSystem(t *testing.T) {
	t.Parallel()
	check := func(mustExist bool, mount resources.Mount, err error) doctor.Report {
		l := defaults()
		l.Storage.MustExist = mustExist
		return l.checkFileSystem(func(string) (resources.Mount, error) { return mount, err })
	}
	for kind, want := range map[string]doctor.Status{"xfs": doctor.OK, "ext4": doctor.OK, "btrfs": doctor.Note, "overlay": doctor.Note, "tmpfs": doctor.Fail, "nfs4": doctor.Fail} {
		report := check(true, resources.Mount{Type: kind, Point: "/data"}, nil)
		require.Len(t, report, 1)
		require.Equal(t, want, report[0].Status, kind)
		require.Contains(t, report[0].Text, "storage.dir is on "+kind+", mounted at /data")
	}
	require.Equal(t, doctor.Fail, check(true, resources.Mount{Type: "ext4", Options: map[string]string{"nobarrier": ""}}, nil)[0].Status)
	require.Equal(t, "not checked: the file system of storage.dir: denied", check(true, resources.Mount{}, errors.New("denied"))[0].Text)
	require.Equal(t, "set storage.must_exist", check(false, resources.Mount{Type: "xfs", Point: "/data"}, nil)[1].Remedy)
	require.Len(t, check(false, resources.Mount{Type: "xfs", Point: "/"}, nil), 1, "the root is always mounted")

	shown := check(true, resources.Mount{Type: "xfs", Point: "/var/lib/kafka-gateway"}, nil)[0]
	require.Contains(t, manualPage(t, "production.md"), shown.Text+"\n")
	require.Contains(t, manualPage(t, "production.md"), defaults().checkRedundancy().unchecked+"\n")
}

func TestMountOfFollowsLinks(t *testing.T) {
	t.Parallel()
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}
	link := filepath.Join(t.TempDir(), "link")
	require.NoError(t, os.Symlink("/proc/self", link))
	mount, err := resources.MountOf(link)
	require.NoError(t, err)
	require.Equal(t, []string{"proc", "/proc"}, []string{mount.Type, mount.Point})
	_, err = resources.MountOf(link + "-missing")
	require.ErrorIs(t, err, os.ErrNotExist)
}

func TestHelmOnAVolume(t *testing.T) {
	t.Parallel()
	values := strings.Replace(deployFile(t, "production/volume-values.yaml"), "embedded:\n", "embedded:\n  createStore: false\n", 1)
	rendered := mustRender(t, values)
	config := regexp.MustCompile(`(?m)^    `).ReplaceAllString(strings.TrimPrefix(renderedField(t, rendered, "ConfigMap/kafka", "data"), "config.yaml: |\n"), "")
	l := loadDeployed(t, config, nil)
	require.True(t, l.Storage.Sync && l.Storage.MustExist && l.Topics.AcceptAnyReplicationFactor)
}

func TestHelmCreatesAStoreOnlyOnRequest(t *testing.T) {
	t.Parallel()
	const mustExist = "config: {storage.must_exist: true}\n"
	output, err := helmTemplate(t, deployFile(t, "production/volume-values.yaml"))
	require.Error(t, err)
	require.Contains(t, string(output), "set embedded.createStore to true")

	for _, claim := range []string{"existingClaim: restored", "size: 1Gi, createStore: false"} {
		values := mustExist + "embedded: {enabled: true, " + claim + "}"
		objects := renderObjects(t, values)
		require.NotContains(t, objects, "Job")
		gateway := objects["StatefulSet"].Spec.Template.Spec.Containers[0]
		require.Equal(t, []struct{ Name string }{{"GATEWAY_POD_IP"}}, gateway.Env, "nothing overrides the configuration")
		require.Empty(t, gateway.Args)
		require.True(t, loadDeployed(t, objects["ConfigMap"].Data["config.yaml"], nil).Storage.MustExist)
		require.NotContains(t, string(mustRender(t, values)), "helm.sh/hook", "some tools run hooks at every sync")
	}

	objects := renderObjects(t, mustExist+"embedded: {enabled: true, size: 1Gi, createStore: true}")
	require.NotContains(t, objects, "StatefulSet", "no gateway serves until the request is withdrawn")

	// What Kubernetes does for the Job.
	args := append(objects["Job"].Spec.Template.Spec.Containers[0].Args,
		"--config", write(t, objects["ConfigMap"].Data["config.yaml"]), "--storage.dir", filepath.Join(t.TempDir(), "data"))
	s := site{t: t, dir: t.TempDir()}
	require.Contains(t, s.run("", args...).out, "Created an empty store")
	require.Contains(t, s.run("", args...).err, "already contains a store; nothing has been changed")
}
