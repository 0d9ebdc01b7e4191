package journal

import (
	"context"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// oversized does not fit in the last page of a segment.
var oversized = []byte(strings.Repeat("x", 10_000))

func eachDisk(t *testing.T, test func(t *testing.T, server iggytest.DiskServer)) {
	t.Parallel()
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) {
		t.Parallel()
		test(t, start(t, iggytest.NoFsync(), iggytest.SmallDisk()).(iggytest.DiskServer))
	})
}

// untilUnsaved runs a call, and cancels it once the journal reports the failed write.
func untilUnsaved(t *testing.T, unsaved *atomic.Bool, call func(context.Context) error) error {
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	done := make(chan error, 1)
	go func() { done <- call(ctx) }()
	require.Eventually(t, unsaved.Load, soon, time.Millisecond)
	cancel()
	return <-done
}

func TestFullDiskCommitAndOpenWaitForRestart(t *testing.T) {
	eachDisk(t, func(t *testing.T, server iggytest.DiskServer) {
		c, unsaved := connect(t, server), new(atomic.Bool)
		j := open(t, c, onServer(t), func(o *Options) { o.Unsaved = unsaved })
		set(t, j, "a", "1")
		server.FillDisk()
		err := untilUnsaved(t, unsaved, func(ctx context.Context) error { return j.Commit(ctx, []Change{{"b", oversized}}) })
		require.ErrorIs(t, err, backend.ErrOutcomeUnknown)
		require.Equal(t, map[string]string{"a": "1"}, all(j))
		c.Close()
		j.drop()
		require.NoError(t, j.Close())
		server.FreeDisk()

		c, o := connect(t, server), options()
		o.Unsaved = unsaved
		err = untilUnsaved(t, unsaved, func(ctx context.Context) error {
			_, err := Open(ctx, c, o)
			return err
		})
		require.ErrorContains(t, err, "free disk space and restart")

		server.Kill()
		server.Start()
		j = open(t, connect(t, server), onServer(t))
		set(t, j, "c", "3")
		keeps(t, server, j, map[string]string{"a": "1", "c": "3"})
	})
}

// Earlier releases kept writing after a failed send. The server acknowledged those
// records with wrong index entries.
func TestFullDiskOpensAfterWritesBehindAFailedSend(t *testing.T) {
	for name, payload := range map[string][]byte{"short": []byte("short"), "long": oversized} {
		t.Run(name, func(t *testing.T) {
			eachDisk(t, func(t *testing.T, server iggytest.DiskServer) {
				c := connect(t, server)
				j := open(t, c, onServer(t))
				set(t, j, "a", "1")
				require.NoError(t, j.Close())
				server.FillDisk()
				require.Error(t, sendPayload(t.Context(), c, 1, oversized))
				server.FreeDisk()
				for range 4 {
					require.NoError(t, sendPayload(t.Context(), c, 1, payload))
				}
				server.Kill()
				server.Start()

				j = open(t, connect(t, server), onServer(t))
				set(t, j, "b", string(oversized))
				set(t, j, "c", "3")
				keeps(t, server, j, map[string]string{"a": "1", "b": string(oversized), "c": "3"})
			})
		})
	}
}
