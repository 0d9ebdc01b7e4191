package main

import (
	"bytes"
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// Every measurement works, on little load. The figures themselves are not a
// test's business.
func TestMeasurements(t *testing.T) {
	o := options{
		rounds: 1, bytes: 256 << 10, rate: 200, duration: 100 * time.Millisecond,
		idle: 20, sizes: []int{100, 64 << 10}, partition: 2, clients: 2, acks: []string{"0", "1", "all"}, batch: 1 << 20,
		records: 1000, offered: []int{1}, bystanders: true, backlog: 256 << 10,
	}
	want := map[string][]string{
		"throughput":   {"produce 100 B acks=0", "consume 100 B acks=all", "produce 64 KiB acks=1"},
		"latency":      {"end to end p50 at 200/s", "end to end p99.9 at 200/s"},
		"transactions": {"transactions", "transaction p99"},
		"overload":     {"offer 1 MB/s to 2 partitions stored", "offer 1 MB/s to 2 partitions p99", "offer 1 MB/s to 2 partitions light producer p99", "offer 1 MB/s to 2 partitions small transaction p99"},
		"upkeep":       {"franz-go: search by time", "franz-go: delete a group", "franz-go: change a config", "franz-go: delete records", "franz-go: aborted transaction", "franz-go: add partitions"},
		"topics":       {"franz-go: create a topic", "franz-go: write to a new topic", "franz-go: delete a topic"},
		"jobs":         {"share jobs, 1 in each poll", "share jobs, 500 in each poll"},
		"backlog":      {"backlog of 16 KiB batches", "backlog of 1 MB batches", "backlog of 200 partitions", "backlog with aborts"},
		"idle":         {"each idle connection"},
	}
	for _, m := range measurements() {
		if m.name == "startup" || m.name == "stock" {
			continue // they need a program of their own
		}
		t.Run(m.name, func(t *testing.T) {
			on := &target{name: "A", addr: gatewaytest.Start(t)}
			on.find()
			if on.pid == 0 && m.name == "idle" {
				t.Skip("no /proc on this system to find the server's process by")
			}
			got := map[string]float64{}
			require.NoError(t, m.run(t.Context(), on, o, func(figure, _ string, v float64) { got[figure] = v }))
			for _, figure := range want[m.name] {
				require.Contains(t, got, figure)
			}
		})
	}
}

// Two addresses are compared round by round, as a table and as JSON.
func TestCompare(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out.json")
	require.NoError(t, run(t.Context(), []string{
		"-only", "throughput", "-rounds", "2", "-bytes", "10000", "-sizes", "100", "-acks", "all", "-json", out, gatewaytest.Start(t), gatewaytest.Start(t),
	}))
	raw, err := os.ReadFile(out)
	require.NoError(t, err)
	var rows []row
	require.NoError(t, json.Unmarshal(raw, &rows))
	require.GreaterOrEqual(t, len(rows), 4, "the rates and the CPU times of both directions")
	for _, r := range rows {
		require.Len(t, r.Values["A"], 2)
		require.Len(t, r.Values["B"], 2)
		if !strings.Contains(r.Figure, "CPU") { // which may be none on so little load
			require.NotNil(t, r.Ratio)
		}
	}
}

func TestFiguresSurviveALaterFailure(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out.json")
	err := run(t.Context(), []string{"-only", "throughput,startup", "-bytes", "10000", "-sizes", "100", "-acks", "all", "-json", out, gatewaytest.Start(t)})
	require.ErrorContains(t, err, "-start-a is required")
	raw, err := os.ReadFile(out)
	require.NoError(t, err)
	require.Contains(t, string(raw), "consume 100 B acks=all")
}

func TestArguments(t *testing.T) {
	for _, args := range [][]string{{}, {"a", "b", "c"}, {"-only", "nonsense", "a"}, {"-no-such-flag"},
		{"-sizes", "0", "a"}, {"-clients", "4", "a"},
		{"-acks", "2", "127.0.0.1:1"}, {"-records", "0", "127.0.0.1:1"}} {
		require.Errorf(t, run(t.Context(), args), "%v", args)
	}
	require.ErrorContains(t, run(t.Context(), []string{"-only", "startup", "127.0.0.1:1"}), "-start-a")
	require.ErrorContains(t, run(t.Context(), []string{"-rounds", "0", "127.0.0.1:1"}), "-rounds must be positive")
}

// The ratio is the median of the rounds' ratios, not the ratio of medians.
func TestReport(t *testing.T) {
	rep := newReport([]*target{{name: "A", addr: "a:1"}, {name: "B", addr: "b:1"}}, 3)
	for _, v := range [][2]float64{{10, 5}, {30, 10}, {50, 50}} {
		rep.sink(rep.targets[0])("speed", "MB/s", v[0])
		rep.sink(rep.targets[1])("speed", "MB/s", v[1])
	}
	row := rep.rows()[0]
	require.Equal(t, map[string]float64{"A": 30, "B": 10}, row.Median)
	require.Equal(t, 2.0, *row.Ratio)
	var table bytes.Buffer
	rep.print(&table)
	require.Contains(t, table.String(), "speed  MB/s  30.00  10.00  2.00")
}

func TestTableRewordsFiguresAndJSONKeepsTheirNames(t *testing.T) {
	rep := newReport([]*target{{name: "A"}}, 1)
	rep.sink(rep.targets[0])("resident at rest", "MB", 1)
	var table bytes.Buffer
	rep.print(&table)
	require.Contains(t, table.String(), "RSS when idle")
	require.Equal(t, "resident at rest", rep.rows()[0].Figure)
}

func TestPercentile(t *testing.T) {
	values := []float64{5, 1, 4, 2, 3}
	require.Equal(t, 3.0, median(values))
	require.Equal(t, 2.5, median([]float64{1, 2, 3, 4}))
	require.Equal(t, 5.0, percentile(values, 0.999))
	require.Equal(t, 5.0, values[0], "the argument is not changed")
	require.Zero(t, median(nil))
}

func TestAskingForHelpIsNoFault(t *testing.T) {
	require.NoError(t, run(t.Context(), []string{"--help"}))
}

func TestHeadingAdmitsMissingRounds(t *testing.T) {
	rep := newReport(nil, 2)
	put := rep.sink(&target{name: "A"})
	put("produce", "MB/s", 1)
	put("polls", requestsUnit, 1)
	require.Equal(t, "medians of as few as 1 of the 2 planned rounds", rep.heading())
	put("produce", "MB/s", 1)
	require.Equal(t, "medians of 2 round(s)", rep.heading())
}
