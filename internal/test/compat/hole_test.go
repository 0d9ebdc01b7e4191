package compat_test

import (
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// A hole fixture has a topic of each format with a damaged batch, whose loss was accepted. It has no
// dump for the fake server, because Iggy does not return the batch.

var holeFormats = []string{topicconfig.FormatBatch, topicconfig.FormatRecord}

func recordHoles(t *testing.T, p program, fixture string) {
	server := iggytest.Real(t, recordedOn(fixture))
	flags := append(iggyFlags(server), "--iggy.cache_bytes=0")
	s := p.serve(t, flags...)
	c := connect(t, s.address())
	for _, format := range holeFormats {
		c.createTopic(format, 1, map[string]string{topicconfig.Format: format, "segment.bytes": "1048576", "max.message.bytes": "2000000"})
		// The damaged batch ends its segment, because a restarted server cannot read a segment beyond one.
		c.produce(format, 0, recordtest.Values("before"), recordtest.Values("damaged "+format, strings.Repeat(".", 1<<20)), recordtest.Values("after"))
	}
	s.stop(t)
	repairs := damageBatches(server)
	s = p.serve(t, flags...)
	c = connect(t, s.address())
	for _, format := range holeFormats {
		request := &kmsg.FetchRequest{Version: 4, ReplicaID: -1, MaxBytes: 1 << 20, Topics: []kmsg.FetchRequestTopic{
			{Topic: format, Partitions: []kmsg.FetchRequestTopicPartition{{FetchOffset: 1, PartitionMaxBytes: 1 << 20}}},
		}}
		require.Eventually(t, func() bool {
			call[*kmsg.FetchResponse](c, request) // finds the damage
			return strings.Contains(p.try(t, "topics", "accept-loss", format, "--partition", "0", "--execute", "--bootstrap", s.address()).stdout, "is served again")
		}, timeout, 100*time.Millisecond)
	}
	s.stop(t)
	if refusesDamageAtStart(server) {
		for _, repair := range repairs {
			repair()
		}
	}
	zipServer(t, fixture, server)
	writeFile(t, filepath.Join(fixture, expectedFile), describeHoles(t, p, fixture))
}

// refusesDamageAtStart is true for a server that refuses a whole partition if its start finds a recent batch damaged.
// The fixture of such a server has sound batches, which the test damages after the start.
func refusesDamageAtStart(server iggytest.Server) bool {
	return iggytest.VersionOf(server) != iggytest.V09Prerelease
}

func damageBatches(server iggytest.Server) (repairs []func()) {
	for _, format := range holeFormats {
		repairs = append(repairs, server.(iggytest.CorruptibleServer).Corrupt("damaged "+format))
	}
	return repairs
}

// describeHoles appends to a copy of the fixture, and reads across the holes.
func describeHoles(t *testing.T, p program, fixture string) string {
	server := openReal(t, fixture)
	if refusesDamageAtStart(server) {
		damageBatches(server)
	}
	o := &observer{client: connect(t, p.serve(t, iggyFlags(server)...).address())}
	for _, format := range holeFormats {
		o.produce(format, 0, recordtest.Values("appended"))
		for _, r := range o.fetch(format, 0, 0) {
			o.add("%s: record %d %s", format, r.Offset, show(r.Value))
		}
	}
	return strings.Join(o.lines, "\n") + "\n"
}

func TestAcceptedHolesStayAccepted(t *testing.T) {
	t.Parallel()
	eachRecording(t, "holes-*", func(t *testing.T, fixture string) {
		require.Equal(t, readFile(t, fixture, expectedFile), describeHoles(t, current(), fixture))
	})
}
