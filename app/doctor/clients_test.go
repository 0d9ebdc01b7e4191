package doctor

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
)

// The advice to move data names the right directory: storage.dir is not used with Iggy.
func TestMoved(t *testing.T) {
	t.Parallel()
	require.Equal(t, "storage.dir", dataLocation("/var/lib/gateway"))
	require.Equal(t, "the Iggy server's data directory", dataLocation("iggy://127.0.0.1:8090/kafka"))
}

// A gateway responds with KAFKA_STORAGE_ERROR while Iggy is down, and the disk is then not the cause.
func TestStorageErrorIsNotBlamedOnTheDisk(t *testing.T) {
	t.Parallel()
	findings := disks(kadm.DescribedAllLogDirs{1: {"": {Broker: 1, Err: kerr.KafkaStorageError}}}, nil)
	require.Equal(t, []Finding{{
		Check: "disk", Status: Fail, Text: "node 1 cannot use its storage: KAFKA_STORAGE_ERROR",
		Remedy: "look at the node's log; its Iggy server may be unreachable, or its disk may have failed",
	}}, findings)
}
