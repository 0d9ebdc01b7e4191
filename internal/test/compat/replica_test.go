package compat_test

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record"
	"github.com/iggykafka/gateway/core/record/recordtest"
)

// A replica fixture is the target of "migrate run --offsets same": a mirror, a commit and the
// migration's state. It can end in two ways, and has a file for the result of each.
const (
	// sourceFile is the embedded store that was copied.
	sourceFile = "source.zip"
	// promotedFile describes the target after "migrate promote", and expectedFile after "migrate finish".
	promotedFile = "promoted.txt"
)

func recordEmbeddedReplica(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	populateReplica(t, p, fixture, embeddedFlags(dir))
	zipDir(t, dir, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), finishReplica(t, p, fixture, embeddedFlags(openEmbedded(t, fixture))))
	writeFile(t, filepath.Join(fixture, promotedFile), promoteReplica(t, p, embeddedFlags(openEmbedded(t, fixture))))
}

func recordIggyReplica(t *testing.T, p program, fixture string) {
	server := iggytest.Real(t, recordedOn(fixture))
	populateReplica(t, p, fixture, iggyFlags(server))
	restored := saveServer(t, fixture, server)
	writeFile(t, filepath.Join(fixture, expectedFile), finishReplica(t, p, fixture, iggyFlags(restored)))
	writeFile(t, filepath.Join(fixture, promotedFile), promoteReplica(t, p, iggyFlags(openReal(t, fixture))))
}

// populateReplica copies a log that starts within a batch, and in which transactions leave gaps,
// also at its end.
func populateReplica(t *testing.T, p program, fixture string, storage []string) {
	dir := t.TempDir()
	source, target := serveSide(t, p, embeddedFlags(dir)...), serveSide(t, p, storage...)
	c := connect(t, source.address())
	c.createTransactionTopic("orders")
	c.produce("orders", 0, recordtest.Values("deleted", "deleted", "first"), recordtest.Values("compressed", "compressed").Compressed(record.Zstd))
	deleted, err := c.admin.DeleteRecords(t.Context(), kadm.OffsetsList{{Topic: "orders", At: 2}}.Offsets())
	require.NoError(t, err)
	require.NoError(t, deleted.Error())
	producer := newTransactionalClient(t, source.address(), "orders", "orders")
	c.begin(producer, "aborted")
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryAbort))
	c.begin(producer, "committed")
	require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	(&observer{client: c}).transactions() // waits for the last marker
	c.commit("billing", kadm.Offset{Topic: "orders", At: 3, LeaderEpoch: -1})
	p.run(t, "migrate", "run", "--offsets", "same", "--from", source.address(), "--to", target.address())
	source.stop(t)
	target.stop(t)
	zipDir(t, dir, filepath.Join(fixture, sourceFile))
}

// finishReplica adds to a copy of the fixture's source, finishes the migration and describes the target.
func finishReplica(t *testing.T, p program, fixture string, storage []string) string {
	dir := t.TempDir()
	unzip(t, filepath.Join(fixture, sourceFile), dir)
	source, target := serveSide(t, p, embeddedFlags(dir)...), serveSide(t, p, storage...)
	from := connect(t, source.address())
	from.produce("orders", 0, recordtest.Values("copied later"))
	from.commit("billing", kadm.Offset{Topic: "orders", At: 4, LeaderEpoch: -1})
	return describePromotion(t, target, func() {
		for _, command := range []string{"migrate run --offsets same", "migrate verify", "migrate finish"} {
			p.run(t, append(strings.Fields(command), "--from", source.address(), "--to", target.address())...)
		}
	})
}

// promoteReplica promotes the target without its source, and describes it.
func promoteReplica(t *testing.T, p program, storage []string) string {
	target := serveSide(t, p, storage...)
	return describePromotion(t, target, func() { p.run(t, "migrate", "promote", "--to", target.address()) })
}

// describePromotion produces before and after a promotion, and describes the topic and its group.
func describePromotion(t *testing.T, target *server, promote func()) string {
	o := &observer{client: connect(t, target.address())}
	require.NotZero(t, o.tryProduce("orders", 0, recordtest.Values("too early")).ErrorCode, "the topic is still a mirror")
	promote()
	o.produce("orders", 0, recordtest.Values("produced"))
	topics, err := o.admin.ListTopics(t.Context(), "orders")
	require.NoError(t, err)
	o.topic(topics["orders"])
	o.groups()
	return promotedEpoch.ReplaceAllString(strings.Join(o.lines, "\n"), "leader-epoch of the promotion") + "\n"
}

// promotedEpoch matches the leader epoch after a promotion, which comes from the clock.
var promotedEpoch = regexp.MustCompile(`leader-epoch=\d{8,}`)

func TestReplicaCanBeFinished(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, fixture string, storage []string) {
		require.Equal(t, readFile(t, fixture, expectedFile), finishReplica(t, current(), fixture, storage))
	}
	eachRecording(t, "replica-embedded", func(t *testing.T, fixture string) { test(t, fixture, embeddedFlags(openEmbedded(t, fixture))) })
	eachRecording(t, "replica-0.*", func(t *testing.T, fixture string) {
		onBothServers(t, fixture, func(t *testing.T, server iggytest.Server) { test(t, fixture, iggyFlags(server)) })
	})
}

func TestReplicaCanBePromoted(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, fixture string, storage []string) {
		require.Equal(t, readFile(t, fixture, promotedFile), promoteReplica(t, current(), storage))
	}
	eachRecording(t, "replica-embedded", func(t *testing.T, fixture string) { test(t, fixture, embeddedFlags(openEmbedded(t, fixture))) })
	eachRecording(t, "replica-0.*", func(t *testing.T, fixture string) {
		onBothServers(t, fixture, func(t *testing.T, server iggytest.Server) { test(t, fixture, iggyFlags(server)) })
	})
}
