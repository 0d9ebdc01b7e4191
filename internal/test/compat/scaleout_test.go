package compat_test

import (
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// scaleOutFlags configure one of several active gateways. All get the same secret.
func scaleOutFlags(t *testing.T, server iggytest.Server, node int, lease string) []string {
	return append(iggyFlags(server), "--scale_out.enabled=true", fmt.Sprint("--node_id=", node), "--iggy.lease_time="+lease,
		"--scale_out.secret_file="+writeFile(t, filepath.Join(t.TempDir(), "secret"), strings.Repeat("secret", 6)))
}

// recordIggyScaleOut records the journal of two active gateways, which were killed while both led partitions.
func recordIggyScaleOut(t *testing.T, p program, fixture string) {
	iggy := iggytest.Real(t, recordedOn(fixture))
	token := iggytest.Token(t, iggy)
	flags := func(node int) []string {
		return append(scaleOutFlags(t, iggy, node, "3s"), "--iggy.token="+token)
	}
	populateFeatures(t, p, fixture, flags(1), func(controller *server) {
		member := p.serve(t, fixtureFlags(fixture, flags(2))...)
		c := connect(t, controller.address())
		c.createTopic("spread", 2, map[string]string{"message.timestamp.after.max.ms": centuryMs})
		require.Eventually(t, func() bool {
			topics, err := c.admin.ListTopics(t.Context(), "spread")
			return err == nil && topics["spread"].Partitions[0].Leader*topics["spread"].Partitions[1].Leader == 2
		}, timeout, 50*time.Millisecond, "each gateway leads a partition")
		c.pinLeaders("spread")
		producer := newTransactionalClient(t, member.address(), "spread", "spread", kgo.RecordPartitioner(kgo.ManualPartitioner()))
		for _, commit := range []kgo.TransactionEndTry{kgo.TryAbort, kgo.TryCommit} {
			require.NoError(t, producer.BeginTransaction())
			for partition := range int32(2) { // See begin for the timestamp.
				require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Partition: partition, Timestamp: time.UnixMilli(futureMs)}).FirstErr())
			}
			require.NoError(t, producer.EndTransaction(t.Context(), commit))
		}
		member.kill()
	})
	recordServer(t, p, fixture, iggy)
}

// pinLeaders assigns a topic's partitions to the gateways that lead them.
func (c *client) pinLeaders(topic string) {
	topics, err := c.admin.ListTopics(c.t.Context(), topic)
	require.NoError(c.t, err)
	var request kadm.AlterPartitionAssignmentsReq
	for _, p := range topics[topic].Partitions {
		request.Assign(topic, p.Partition, []int32{p.Leader})
	}
	responses, err := c.admin.AlterPartitionAssignments(c.t.Context(), request)
	require.NoError(c.t, err)
	require.NoError(c.t, responses.Error())
}

var (
	// recovered matches what observe reports about the topics whose last transaction the next start completes.
	recovered = regexp.MustCompile(`(?m)^(topic|append) (spread|open-transaction)\b.*\n(  .*\n)*`)
	logEnd    = regexp.MustCompile(`(end|/\d offset)=\d+`)
)

// withoutMarkers leaves out where those logs end: a marker may be repeated while partitions move.
func withoutMarkers(observed string) string {
	return recovered.ReplaceAllStringFunc(observed, func(lines string) string { return logEnd.ReplaceAllString(lines, "$1") })
}

// TestIggyFixtures opens the same fixtures with the mode turned off.
func TestScaleOutFixtures(t *testing.T) {
	t.Parallel()
	eachRecording(t, "iggy-*-scale-out", func(t *testing.T, fixture string) {
		onBothServers(t, fixture, func(t *testing.T, server iggytest.Server) {
			require.Equal(t, withoutMarkers(readFile(t, fixture, expectedFile)), observeAsController(t, current(), fixture, server))
		})
	})
}

// observeAsController is observe for one of several active gateways, without the markers.
func observeAsController(t *testing.T, p program, fixture string, server iggytest.Server) string {
	s := p.serve(t, fixtureFlags(fixture, scaleOutFlags(t, server, 1, "1h"))...)
	c := connect(t, s.address())
	require.Eventually(t, func() bool {
		ends, err := c.admin.ListEndOffsets(t.Context())
		return err == nil && ends.Error() == nil
	}, timeout, 50*time.Millisecond, "the gateway takes over all partitions")
	return withoutMarkers(observe(t, s))
}
