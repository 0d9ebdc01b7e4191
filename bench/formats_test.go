package main

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// The rows work on little load, with the embedded store as their only target.
func TestFormatRows(t *testing.T) {
	d := comparison{options: defaults()}
	d.partition, d.bytes, d.evict, d.duration = 4, 256<<10, 1, 10*time.Millisecond
	d.backlog, d.age = 256<<10, 0
	on := &target{name: embeddedName, data: t.TempDir()}
	on.addr = gatewaytest.Start(t, gatewaytest.Config(func(c *app.Config) { c.Storage.Backend, c.Storage.Dir = "embedded", on.data }))
	got := map[string]float64{}
	rows, err := formatsRun{comparison: d}.selectedRows()
	require.NoError(t, err)
	put := func(*target) sink { return func(figure, _ string, v float64) { got[figure] = v } }
	require.NoError(t, d.round(t.Context(), "round 1", rows, []*target{on}, 0, put))
	for _, figure := range []string{"produce zstd 1 MB", "read uncached zstd 1 MB", "produce zstd 16 KiB", "produce 100 B acks=all", usualBacklog.name,
		"offset commits of one group", "transaction p50"} {
		require.Positive(t, got[figure], figure)
	}
	require.InDelta(t, 0.2, got["disk for zstd 1 MB"], 0.15, "the records are stored compressed")
}

func TestFormatRowsWithoutAGateway(t *testing.T) {
	iggy := iggytest.StandIn(t, iggytest.At(iggytest.V010))
	d := formatsRun{comparison: comparison{options: defaults(), iggy: &localServer{target: &target{addr: iggy.Address()}}}, fsync: true}
	d.partition, d.bytes, d.duration, d.backlog, d.age, d.java = 2, 64<<10, 10*time.Millisecond, 64<<10, 0, "unused"
	on, err := d.nativeTarget(t.Context())
	require.NoError(t, err)
	got := map[string]float64{}
	put := func(*target) sink { return func(figure, _ string, v float64) { got[figure] = v } }
	require.NoError(t, d.round(t.Context(), "round 1", formatRows, []*target{on}, 0, put))
	for _, figure := range []string{"read uncached zstd 1 MB", "consume 1 KiB acks=all", usualBacklog.name, "offset commits of one group",
		"native write to consumer p50", "produce with Java to 12 partitions"} {
		require.Positive(t, got[figure], figure)
	}
	require.NotContains(t, got, "transaction p50")
}

func TestFlagDecidesWhetherGatewaysSync(t *testing.T) {
	for fsync, want := range map[bool][2]string{false: {"false", "write"}, true: {"true", "fsync"}} {
		d := formatsRun{fsync: fsync}
		d.gateway = "false" // a program that exits at once
		s, err := d.start(t.Context(), embeddedName)
		require.Error(t, err)

		flags := map[string]string{} // the last value of a flag counts
		for _, arg := range s.cmd.Args {
			name, value, _ := strings.Cut(arg, "=")
			flags[name] = value
		}
		require.Equal(t, want, [2]string{flags["--storage.sync"], flags["--iggy.durability"]})
	}
}

func TestFileGrowthIgnoresDeletions(t *testing.T) {
	dir := t.TempDir()
	write := func(name string, size int) {
		require.NoError(t, os.WriteFile(filepath.Join(dir, name), make([]byte, size), 0o600))
	}
	write("deleted", 1000)
	write("grown", 10)
	before := fileSizesIn(dir)
	require.NoError(t, os.Remove(filepath.Join(dir, "deleted")))
	write("grown", 30)
	write("new", 5)
	require.EqualValues(t, 25, fileSizesIn(dir).growthSince(before))
}

func TestFormatRatios(t *testing.T) {
	rep := newReport(nil, 1)
	for name, v := range map[string]float64{batchName: 60, recordName: 20, baselineName: 25, kafkaName: 120} {
		rep.sink(&target{name: name})("read", "MB/s", v)
	}
	var out bytes.Buffer
	comparison{iggy: &localServer{target: &target{}}}.printFormats(&out, rep)
	require.Regexp(t, `read +MB/s +60.00 +20.00 +25.00 +120 +3.00 +0.50 +0.80 +0.17`, out.String())
}

func TestRatioAgreesWithTheMedians(t *testing.T) {
	require.Equal(t, "0.80 (0.50–1.10)", quotientText([]float64{110, 160, 220}, []float64{100, 320, 200}))
}

func TestFormatsArguments(t *testing.T) {
	for want, args := range map[string][]string{
		"requires -iggy": {"-gateway", "g"},
		"be positive":    {"-gateway", "g", "-iggy", "i", "-rounds", "0"},
		"is not one of":  {"-only", "nonsense"},
		"requires -cert": {"-gateway", "g", "-iggy", "i", "-production"},
		"requires -java": {"-gateway", "g", "-iggy", "i", "-only", "stock-1"},
		"be negative":    {"-gateway", "g", "-iggy", "i", "-delay", "-1ms"},
	} {
		require.ErrorContains(t, run(t.Context(), append([]string{formatsCommand}, args...)), want)
	}
}
