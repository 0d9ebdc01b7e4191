package main

import (
	"context"
	"os"
	"path/filepath"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestMemoryIsWarmedOnlyForLargeReportedLoadsOfLocalServers(t *testing.T) {
	local := &target{pid: os.Getpid()}
	require.EqualValues(t, 768<<20, scratchSize(local, options{}, 512<<20))
	require.EqualValues(t, maxScratch, scratchSize(local, options{}, 1<<40))
	require.Zero(t, scratchSize(local, options{}, smallLoad-1))
	require.Zero(t, scratchSize(local, options{unreported: true}, 512<<20))
	require.Zero(t, scratchSize(&target{}, options{}, 512<<20))
}

func TestScratchFileHasNoNameWhileItIsOpen(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("TMPDIR", dir)
	scratch, err := writeScratch(t.Context(), 3<<20)
	require.NoError(t, err)
	defer scratch.Close()

	info, err := scratch.Stat()
	require.NoError(t, err)
	require.EqualValues(t, 3<<20, info.Size())
	names, err := os.ReadDir(dir)
	require.NoError(t, err)
	require.Empty(t, names)
}

func TestInterruptStopsTheWarming(t *testing.T) {
	interrupted, cancel := context.WithCancel(t.Context())
	cancel()
	require.ErrorIs(t, warmMemory(interrupted, &target{pid: os.Getpid()}, options{}, 1<<40), context.Canceled)
}

// With a missing TMPDIR, a load fails as soon as it tries to warm the memory.
func TestEveryLoadThatWritesMuchWarmsTheMemory(t *testing.T) {
	local := &target{name: embeddedName, pid: os.Getpid(), addr: gatewaytest.Start(t)}
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	d := comparison{options: defaults()}
	d.bytes = 2 * smallLoad
	d.java = "false"
	for _, row := range formatRows {
		if row.name == "latency" || row.name == "transactions" {
			continue
		}
		require.ErrorContains(t, row.run(d, t.Context(), local, discard(local)), "warm the memory", row.name)
	}
}
