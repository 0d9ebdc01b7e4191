package main

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestMemoryIsWarmedOnlyForLargeReportedLoadsOfLocalServers(t *testing.T) {
	local := &target{local: true}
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
	require.ErrorIs(t, warmMemory(interrupted, &target{local: true}, options{}, 1<<40), context.Canceled)
}

func TestUnusableTMPDIRCausesOnlyAWarning(t *testing.T) {
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	var warnings strings.Builder
	require.NoError(t, warmMemory(t.Context(), &target{local: true}, options{warnings: &warnings}, 32<<20))
	require.Contains(t, warnings.String(), "TMPDIR cannot take the 48 MiB")
}

// stopAtWarning keeps a warning, and cancels the load that caused it.
type stopAtWarning struct {
	warning string
	cancel  context.CancelFunc
}

func (s *stopAtWarning) Write(text []byte) (int, error) {
	s.warning = string(text)
	s.cancel()
	return len(text), nil
}

// With a missing TMPDIR, a load warns as soon as it tries to warm the memory.
func TestEveryLoadThatWritesMuchWarmsTheMemory(t *testing.T) {
	local := &target{name: embeddedName, local: true, addr: gatewaytest.Start(t)}
	t.Setenv("TMPDIR", filepath.Join(t.TempDir(), "missing"))
	d := comparison{options: defaults()}
	d.bytes = 2 * smallLoad
	d.java = "false"
	for _, row := range formatRows {
		if slices.Contains([]string{"latency", "native-latency", "commits", "transactions", "backlog"}, row.name) { // they time no large write
			continue
		}
		ctx, cancel := context.WithCancel(t.Context())
		stop := &stopAtWarning{cancel: cancel}
		d.warnings = stop
		require.ErrorIs(t, row.run(d, ctx, local, discard(local)), context.Canceled, row.name)
		require.Contains(t, stop.warning, "warm the memory", row.name)
	}
}
