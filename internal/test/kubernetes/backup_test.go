//go:build kubernetes

package kubernetes

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

const (
	backUpAtOnce = "--from cronjob"
	backupPods   = "kubectl get pods --no-headers -l app.kubernetes.io/name=kafka-backup"
	// These begin a command in the directory of the archives, and in that of the store.
	inArchives    = "kubectl exec kafka-archives -- "
	inMaintenance = "kubectl exec kafka-maintenance -c shell -- "

	// interruptCopy leaves the beginning of the newest archive, as a slow link does.
	interruptCopy = "backup=$(" + inArchives + "sh -c 'ls kafka-*.tar | tail -n 1'); " + inArchives + "head -c 1000 $backup > $backup.partial"

	damageStore = inMaintenance + `sh -ec 'for f in $(find data/topics -name "*.log" ! -path "*/wal/*"); do echo damage | dd of=$f bs=1 seek=100 conv=notrunc; done'`
)

func TestNightlyBackupAndRestore(t *testing.T) {
	o := newOperator(t)
	o.restrict()
	o.follow(createStore)
	o.follow(startGateway)
	o.follow(upgrade)
	for _, firstStep := range []string{"get statefulset/kafka deployment/kafka", "get statefulset kafka"} {
		require.Equal(t, setting(t, "IMAGE"), o.run("unset image\n"+o.step(firstStep)+"\necho $image"))
	}
	o.startClient()
	o.run(client + "topics create orders --partitions 1" + secured + asAdmin)
	saved := o.run("seq 1000")
	o.run("seq 1000 | " + produce)

	o.run("backup_class=$class backup_size=$size\n" + o.step("backup-claim.yaml"))
	o.run(`sed -i.orig 's/schedule: .*/schedule: "* * * * *"/' deploy/kubernetes/backup.yaml`)
	o.follow("backup.yaml")
	o.await("kubectl get cronjob kafka-backup -o jsonpath={.status.lastSuccessfulTime} | grep Z")
	o.follow(`"suspend": true`) // so that only the test starts jobs
	o.keepsSevenArchives()
	o.run(interruptCopy)
	require.Contains(t, o.follow("archives.yaml"), "The archive is complete")
	o.run("echo later | " + produce)

	o.keepsNoDamagedArchive()
	o.restoresDespiteSlips()
	o.follow(rollback)
	o.awaitPods(1)
	require.Equal(t, saved, o.await(consume+secured+" 2> /dev/null"))
	o.follow(`"suspend": false`)
	o.await(backupPods + " | grep Completed")

	o.run(o.step(upgrade) + ",replicas=0") // kubectl scale has left no conflict
}

func (o *operator) startArchivesPod() {
	start, _, _ := strings.Cut(o.step("archives.yaml"), "backup=")
	o.run(start)
}

func (o *operator) keepsSevenArchives() {
	o.startArchivesPod()
	o.run(inArchives + "touch kafka-2020010{1..7}-030000.tar new.tar.1.partial")
	o.follow(backUpAtOnce)
	files := strings.Fields(o.run(inArchives + "sh -c 'ls *.tar*'"))
	require.Len(o.t, files, 7)
	require.NotContains(o.t, files, "kafka-20200102-030000.tar")
	require.NotContains(o.t, files, "new.tar.1.partial")
}

// keepsNoDamagedArchive damages the store, whose backup must then fail and replace nothing.
func (o *operator) keepsNoDamagedArchive() {
	o.follow(stopGateway)
	const list = "sh -c 'sha256sum /backups/kafka-*'"
	before := o.run(inMaintenance + list)
	o.run(damageStore)
	o.follow(endRestore)
	o.run("kubectl create job damaged --from cronjob/kafka-backup; kubectl wait --for condition=Failed --timeout 10m job/damaged")
	require.Contains(o.t, o.run("kubectl logs job/damaged --all-containers --ignore-errors"), "damaged records")
	o.startArchivesPod()
	require.Equal(o.t, before, o.run(inArchives+list))
	o.run("kubectl delete pod kafka-archives")
}

// restoresDespiteSlips skips the stop, leaves a job pending, and repeats every step.
func (o *operator) restoresDespiteSlips() {
	_, withoutStop, _ := strings.Cut(o.step(stopGateway), "&&")
	start, _, _ := strings.Cut(withoutStop, "&&")
	o.run(start)
	o.await("kubectl events --for pod/kafka-maintenance | grep -E 'anti-affinity|Multi-Attach'")
	o.follow(stopGateway)
	o.run("kubectl create job pending --from cronjob/kafka-backup")
	o.await(backupPods + " | grep Pending")
	for range 2 {
		o.follow(`"suspend": true`)
		o.follow(stopGateway)
	}
	require.Contains(o.t, o.run(backupPods), "No resources found")

	o.follow("mkdir /backups/old")
	o.follow(restore)
	o.follow(restore)
	o.fails(o.step("mkdir /backups/old"), "exists")
	steps := strings.Split(o.step(restore), "\n")
	o.fails(steps[len(steps)-1], "exit code 1")
	o.follow(endRestore)
	o.follow(endRestore)
}
