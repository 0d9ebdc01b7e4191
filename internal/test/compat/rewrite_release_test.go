//go:build clients && unix

package compat_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/releasetest"
)

var compactedBatches = map[string]string{topicconfig.Format: topicconfig.FormatBatch, "cleanup.policy": "compact"}

func withRelease050(t *testing.T, test func(t *testing.T, old program, iggy iggytest.Server)) {
	t.Parallel()
	old := program{path: releasetest.Build(t, releasetest.V050)}
	iggytest.EachOf(t, []iggytest.Version{iggytest.V09}, func(t *testing.T, start iggytest.Start) { test(t, old, start(t, iggytest.NoFsync())) })
}

func (c *client) turnRewritingOn(topic string) error {
	altered, err := c.admin.AlterTopicConfigs(c.t.Context(), []kadm.AlterConfig{{Name: topicconfig.Rewrite, Value: new("true")}}, topic)
	require.NoError(c.t, err)
	return altered[0].Err
}

func TestRelease050RunsUntilTheFirstRewrittenTopic(t *testing.T) {
	withRelease050(t, func(t *testing.T, old program, iggy iggytest.Server) {
		flags := iggyFlags(iggy)
		old.serve(t, flags...).stop(t)
		s := current().serve(t, flags...)
		c := connect(t, s.address())
		c.createTopic("changelog", 1, compactedBatches)
		c.produce("changelog", 0, recordtest.New(recordtest.Record{Key: []byte("k"), Value: []byte("v")}))
		require.Contains(t, current().try(t, append([]string{"doctor"}, flags...)...).stdout, "iggy.compaction.rewrite")
		s.stop(t)

		s = old.serve(t, flags...)
		require.Len(t, connect(t, s.address()).fetch("changelog", 0, 0), 1)
		s.stop(t)

		s = current().serve(t, flags...)
		require.NoError(t, connect(t, s.address()).turnRewritingOn("changelog"))
		s.stop(t)
		refused := old.launch(t, flags...)
		require.Empty(t, refused.ready)
		require.Contains(t, refused.log.String(), newerVersion)

		// A new internal stream gets the marker when a gateway finds the stream of bases.
		afresh := append(iggyFlags(iggy), "--iggy.internal_stream=afresh")
		current().serve(t, afresh...).stop(t)
		require.Contains(t, old.launch(t, afresh...).log.String(), newerVersion)
	})
}

func TestMemberOfRelease050PreventsRewriting(t *testing.T) {
	withRelease050(t, func(t *testing.T, old program, iggy iggytest.Server) {
		start := func(p program, node int) *server { return p.serve(t, scaleOutFlags(t, iggy, node, "10s")...) }
		controller := start(current(), 1)
		member := start(old, 2)
		c := connect(t, controller.address())
		c.createTopic("changelog", 2, compactedBatches)
		require.Empty(t, baseStreams(t, iggy), "the topic is created as before")
		require.ErrorIs(t, c.turnRewritingOn("changelog"), kerr.InvalidConfig)

		member.stop(t)
		require.Eventually(t, func() bool { return c.turnRewritingOn("changelog") == nil }, timeout, 50*time.Millisecond)
		require.Len(t, baseStreams(t, iggy), 1)
		refused := old.launch(t, scaleOutFlags(t, iggy, 2, "10s")...)
		require.Empty(t, refused.ready)
		require.Contains(t, refused.log.String(), newerVersion)
	})
}
