package compat_test

import (
	"bytes"
	"errors"
	"fmt"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// The source of the recorded mirror, and the offset of its first record.
const (
	mirrorSource = "cluster/orders"
	mirrorStart  = 5_000_000_000
)

// importRecord imports a record at an offset, and the gaps before and after it.
func importRecord(t *testing.T, s *server, end, offset int64) {
	versions := kversion.Stable()
	versions.SetMaxKeyVersion(mirror.ImportKey, 0)
	client, err := kgo.NewClient(kgo.SeedBrokers(s.address()), kgo.MaxVersions(versions), kgo.SoftwareNameAndVersion(mirror.Software, "1"))
	require.NoError(t, err)
	defer client.Close()
	topics, err := kadm.NewClient(client).ListTopics(t.Context(), "orders")
	require.NoError(t, err)
	b := recordtest.Values("imported")
	b.BaseOffset = offset
	req := mirror.ImportRequest{Partitions: []mirror.Import{{
		TopicID: topics["orders"].ID, Source: mirrorSource, ExpectedEnd: end, LogStart: mirrorStart,
		Batches: mirror.AppendGap(append(mirror.AppendGap(nil, end, offset), b.Bytes()...), offset+1, offset+5),
	}}}
	resp, err := req.RequestWith(t.Context(), client)
	require.NoError(t, err)
	require.Equal(t, mirror.ImportResult{LogStart: mirrorStart, End: offset + 5}, resp.Partitions[0])
}

// recordMirror records a killed store with a mirror that has not been promoted.
func recordMirror(t *testing.T, p program, fixture string) {
	dir := t.TempDir()
	s := p.serve(t, embeddedFlags(dir)...)
	configs := map[string]*string{mirror.SourceConfig: new(mirrorSource), "retention.ms": new("-1")}
	_, err := connect(t, s.address()).admin.CreateTopic(t.Context(), 1, 1, configs, "orders")
	if errors.Is(err, kerr.InvalidConfig) {
		t.Skip("this release has no mirrors")
	}
	require.NoError(t, err)
	importRecord(t, s, 0, mirrorStart)
	s.kill()
	zipDir(t, dir, filepath.Join(fixture, dataFile))
	writeFile(t, filepath.Join(fixture, expectedFile), promoteMirror(t, p, openEmbedded(t, fixture)))
}

// promoteMirror imports into a copy of the fixture, promotes the topic, produces to it and describes it.
func promoteMirror(t *testing.T, p program, dir string) string {
	s := p.serve(t, embeddedFlags(dir)...)
	defer s.stop(t)
	importRecord(t, s, mirrorStart+5, mirrorStart+10)
	c := connect(t, s.address())
	altered, err := c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Op: kadm.DeleteConfig, Name: mirror.SourceConfig}}, "orders")
	require.NoError(t, err)
	require.NoError(t, altered[0].Err)
	c.produce("orders", 0, recordtest.Values("produced"))
	return describeMirror(c)
}

func describeMirror(c *client) (described string) {
	for _, r := range c.fetch("orders", 0, mirrorStart) {
		described += fmt.Sprintf("record %d %s\n", r.Offset, r.Value)
	}
	return described
}

func TestMirrorContinues(t *testing.T) {
	t.Parallel()
	eachRecording(t, "mirror", func(t *testing.T, fixture string) {
		dir := openEmbedded(t, fixture)
		marked := func() (found bool) {
			for key, value := range pebbleValues(t, dir) {
				found = found || key[0] == 't' && bytes.HasPrefix(value, []byte("v2:"))
			}
			return found
		}
		require.True(t, marked(), "earlier releases must refuse a mirror")
		require.Equal(t, readFile(t, fixture, expectedFile), promoteMirror(t, current(), dir))
		require.False(t, marked(), "earlier releases can open a promoted topic")
	})
}
