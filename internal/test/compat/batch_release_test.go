//go:build clients && unix

package compat_test

import (
	"os/exec"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/record/recordtest"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/test/outputtest"
	"github.com/iggykafka/gateway/internal/test/releasetest"
)

const newerVersion = "written by a newer version"

// withRelease040 runs a test on the fake and on the real Iggy 0.9.
func withRelease040(t *testing.T, test func(t *testing.T, old program, iggy iggytest.Server)) {
	t.Parallel()
	old := program{path: releasetest.Build(t, releasetest.V040)}
	t.Run("fake", func(t *testing.T) { test(t, old, iggytest.StandIn(t, iggytest.At(iggytest.V09))) })
	t.Run("real", func(t *testing.T) { test(t, old, iggytest.Real(t, iggytest.At(iggytest.V09))) })
}

func TestRelease040RunsUntilTheFirstBatchTopic(t *testing.T) {
	withRelease040(t, func(t *testing.T, old program, iggy iggytest.Server) {
		s := current().serve(t, append(iggyFlags(iggy), "--iggy.format=batch")...)
		c := connect(t, s.address())
		require.Empty(t, c.batchRefusal())
		c.createTopic("plain", 1, map[string]string{topicconfig.Format: topicconfig.FormatRecord})
		s.stop(t)

		s = old.serve(t, iggyFlags(iggy)...)
		c = connect(t, s.address())
		require.Zero(t, c.tryProduce("plain", 0, recordtest.Values("a")).ErrorCode)
		altered, err := c.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "plain")
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
		s.stop(t)

		s = current().serve(t, append(iggyFlags(iggy), "--iggy.format=batch")...)
		c = connect(t, s.address())
		c.createTopic("batch", 1, nil)
		require.Equal(t, []string{"record", "batch"}, []string{*c.describeFormat("plain").Value, *c.describeFormat("batch").Value})
		c.produce("batch", 0, recordtest.Values("a", "b"))
		s.stop(t)
		before := dumpStreams(t, iggy, dataStream)
		for _, coordinator := range []string{"memory", "durable"} {
			refused := old.launch(t, append(iggyFlags(iggy), "--groups.coordinator="+coordinator)...)
			require.Empty(t, refused.ready)
			require.Contains(t, refused.log.String(), newerVersion)
		}
		for _, command := range [][]string{{"offsets", "export"}, {"doctor"}} {
			result := old.try(t, append(command, iggyFlags(iggy)...)...)
			require.Contains(t, result.stdout+result.stderr, newerVersion, command)
		}
		require.Equal(t, before, dumpStreams(t, iggy, dataStream))

		// A new internal stream gets the marker when a gateway finds the batches.
		afresh := append(iggyFlags(iggy), "--iggy.internal_stream=afresh")
		s = current().serve(t, afresh...)
		require.Len(t, connect(t, s.address()).fetch("batch", 0, 0), 2)
		s.stop(t)
		require.Contains(t, old.launch(t, afresh...).log.String(), newerVersion)
	})
}

// It must not seem ready for a takeover.
func TestStandbyOfRelease040StopsAtTheFirstBatchTopic(t *testing.T) {
	withRelease040(t, func(t *testing.T, old program, iggy iggytest.Server) {
		flags := append(iggyFlags(iggy), "--iggy.standby=true", "--listen=127.0.0.1:0", "--admin.listen=")
		active := current().serve(t, flags...)
		c := connect(t, active.address())
		standBy := func() (*exec.Cmd, *outputtest.Buffer) {
			cmd, log := old.command(t, flags), new(outputtest.Buffer)
			cmd.Stderr = log
			require.NoError(t, cmd.Start())
			require.Eventually(t, func() bool { return strings.Contains(log.String(), "standing by") }, timeout, 20*time.Millisecond)
			return cmd, log
		}
		running, runningLog := standBy()
		paused, pausedLog := standBy()
		require.NoError(t, paused.Process.Signal(syscall.SIGSTOP))
		c.createTopic("batch", 1, batchFormat)
		require.Error(t, running.Wait())
		require.Contains(t, runningLog.String(), newerVersion)
		c.produce("batch", 0, recordtest.Values("a", "b"))

		// This one finds the lease released, and must still not take over.
		active.stop(t)
		require.NoError(t, paused.Process.Signal(syscall.SIGCONT))
		require.Error(t, paused.Wait())
		require.Contains(t, pausedLog.String(), newerVersion)
		require.Len(t, connect(t, current().serve(t, flags...).address()).fetch("batch", 0, 0), 2)
	})
}

func TestMemberOfRelease040PreventsBatchTopics(t *testing.T) {
	withRelease040(t, func(t *testing.T, old program, iggy iggytest.Server) {
		start := func(p program, node int) *server { return p.serve(t, scaleOutFlags(t, iggy, node, "10s")...) }
		// The old controller does not store what the new members support.
		controller, a, b := start(old, 1), start(current(), 2), start(current(), 3)
		controller.stop(t)
		c := connect(t, a.address())
		allowed := func() bool { return c.batchRefusal() == "" }
		require.Eventually(t, allowed, timeout, 50*time.Millisecond)

		member := start(old, 4)
		require.Regexp(t, "INVALID_CONFIG.*gateway 4 at .* upgrade all gateways", c.batchRefusal())
		member.stop(t)
		require.Eventually(t, allowed, timeout, 50*time.Millisecond)
		c.createTopic("batch", 2, batchFormat)
		for _, s := range []*server{a, b} {
			require.Equal(t, "batch", *connect(t, s.address()).describeFormat("batch").Value)
		}
		refused := old.launch(t, scaleOutFlags(t, iggy, 4, "10s")...)
		require.Empty(t, refused.ready)
		require.Contains(t, refused.log.String(), newerVersion)
	})
}
