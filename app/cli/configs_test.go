package cli_test

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestClusterAndConfigCommands(t *testing.T) {
	t.Parallel()
	f := newGroupFixture(t, "durable")
	require.Contains(t, f.words("cluster describe"), "controller 1 partitions without a leader 0 BROKER ADDRESS RACK LEADS 1 ")
	for _, step := range [][2]string{
		{"cluster alter --set log.retention.ms=1d --dry-run", "cluster configs would be changed"},
		{"cluster configs --all", "log.retention.ms 604800000 DEFAULT_CONFIG"},
		{"cluster alter --set log.retention.ms=1d", "cluster configs changed"},
		{"cluster configs", "log.retention.ms 86400000 DYNAMIC_DEFAULT_BROKER_CONFIG"},
		{"cluster alter --broker 1 --set log.retention.ms=1h", "broker 1 configs changed"},
		{"cluster configs --broker 1", "log.retention.ms 3600000 DYNAMIC_BROKER_CONFIG"},
		{"cluster alter --broker 1 --unset log.retention.ms", "broker 1 configs changed"},
		{"cluster configs", "log.retention.ms 86400000 "},
		{"cluster alter --set num.partitions=3", "cluster: INVALID_"},
		{"cluster configs --broker 7", "there is no broker 7; the cluster has [1]"},
		{"cluster alter", "cluster alter needs --set or --unset"},

		{"groups alter jobs --set share.record.lock.duration.ms=20s", "jobs configs changed"},
		{"groups configs jobs", "SOURCE share.record.lock.duration.ms 20000 "},
		{"groups alter jobs --set nothing=1", "jobs: INVALID_CONFIG"},

		{"groups reset jobs --share --topic orders:0 --to-offset 2 --execute", "orders 0 - 2 reset"},
		{"groups describe jobs", "type share"},
		{"groups reset jobs --shift-by 1 --execute", "orders 0 2 3 reset"},

		{"topics move orders --to 1", "orders/0 assigned to [1] orders/1 assigned to [1]"},
		{"topics move orders:1 --to 7", "orders/1: INVALID_REPLICA_ASSIGNMENT"},
		{"topics move orders:1 --to 1,2", "orders/1 is on [1], so --to must name exactly as many brokers"},
		{"topics move orders:1 --cancel", "orders/1 has no assignment"},
		{"topics move orders:2 --cancel", "orders has no partition 2"},
		{"topics move orders:x --cancel", "write each argument as TOPIC or TOPIC:0,1,2"},
		{"topics move orders --cancel=false", "topics move needs --to or --cancel"},
	} {
		require.Contains(t, f.words(step[0]), step[1], step[0])
	}
}
