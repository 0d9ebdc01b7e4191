package cli_test

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// lossy returns a function that makes the server lose the last two records of orders/0. A real
// server gets back the files that the partition has now.
func lossy(t *testing.T, server iggytest.Server, containing string) (lose func()) {
	process, ok := server.(*iggytest.Process)
	if !ok {
		return func() {
			server.Stop()
			require.NoError(t, server.(*iggytest.Standin).Lose("shop", "orders", 0, 2))
			server.Start()
		}
	}
	server.Stop()
	defer server.Start()
	logs, err := filepath.Glob(filepath.Join(process.Data(), "streams/*/topics/*/partitions/*/*.log"))
	require.NoError(t, err)
	var dir string
	for _, name := range logs {
		content, err := os.ReadFile(name)
		require.NoError(t, err)
		if bytes.Contains(content, []byte(containing)) {
			dir = filepath.Dir(name)
		}
	}
	require.NotEmpty(t, dir)
	saved := t.TempDir()
	require.NoError(t, os.CopyFS(saved, os.DirFS(dir)))
	return func() {
		server.Stop()
		require.NoError(t, os.RemoveAll(dir))
		require.NoError(t, os.CopyFS(dir, os.DirFS(saved)))
		server.Start()
	}
}

func TestAcceptLoss(t *testing.T) {
	t.Parallel()
	iggytest.EachAt(t, iggytest.V08, func(t *testing.T, start iggytest.Start) {
		server := start(t)
		addr := gatewaytest.Start(t, gatewaytest.Iggy(server.Address(), "shop"))
		try := func(input, command string) (string, error) {
			out, err := executeWithInput(t, input, append(strings.Fields(command), "-b", addr)...)
			return strings.Join(strings.Fields(out), " "), err
		}
		run := func(input, command string) string {
			out, err := try(input, command)
			require.NoError(t, err, command)
			return out
		}
		const (
			accept    = "topics accept-loss orders -p 0"
			lost      = "served again: the records at offsets 2 to 3 are lost, and new records get offsets from 2 on"
			unchanged = "has no loss to accept; nothing was changed"
		)
		await := func(want string) { // the gateway reconnects first
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				out, err := try("", accept)
				require.NoError(c, err)
				require.Equal(c, want, out)
			}, time.Minute, 50*time.Millisecond)
		}
		run("", "topics create orders -p 2")
		run("survivor-1\nsurvivor-2\n", "produce orders -p 0")
		lose := lossy(t, server, "survivor-1")
		await("orders/0 " + unchanged)
		require.Equal(t, "orders/0 "+unchanged, run("", accept+" --execute"))

		for round := range 2 { // accepting one loss does not accept the next
			run(fmt.Sprintf("c%d\nd%d\n", round, round), "produce orders -p 0")
			require.Equal(t, fmt.Sprintf("survivor-1 survivor-2 c%d d%d", round, round), run("", "consume orders -p 0 --offset 0:end"))
			lose()
			await("orders/0 would be " + lost)
			requireHealth(t, "-b "+addr, "FAIL partitions orders/0: is not served: KAFKA_STORAGE_ERROR")
			require.Equal(t, "orders/1 "+unchanged, run("", "topics accept-loss orders -p 1 --execute"))
			require.Equal(t, "orders/0 is "+lost, run("", accept+" --execute"))
			require.Equal(t, "orders/0 "+unchanged, run("", accept+" --execute"))
		}

		require.Equal(t, "orders "+unchanged, run("", "topics accept-loss orders --execute"))
		for command, want := range map[string]string{
			"topics accept-loss missing --execute":      "missing: UNKNOWN_TOPIC_OR_PARTITION",
			"topics accept-loss orders -p 2 --execute":  "orders/2: UNKNOWN_TOPIC_OR_PARTITION",
			"topics accept-loss orders -p -1 --execute": "orders/-1: UNKNOWN_TOPIC_OR_PARTITION",
			"topics accept-loss missing -p 0 --execute": "missing/0: UNKNOWN_TOPIC_OR_PARTITION",
		} {
			_, err := try("", command)
			require.ErrorContains(t, err, want, command)
		}
	})
}

// startUncachedOrders starts a gateway that reads the topic orders from Iggy every time. run returns a command's output on one line.
func startUncachedOrders(t *testing.T) (server *iggytest.Standin, addr string, run func(input, command string) string) {
	server = iggytest.StandIn(t, iggytest.At(iggytest.V010))
	addr = gatewaytest.Start(t, gatewaytest.Iggy(server.Address(), "shop"), gatewaytest.Config(func(c *app.Config) { c.Iggy.CacheBytes = 0 }))
	run = func(input, command string) string {
		out, err := executeWithInput(t, input, append(strings.Fields(command), "-b", addr)...)
		require.NoError(t, err, command)
		return strings.Join(strings.Fields(out), " ")
	}
	run("", "topics create orders -p 1 --set iggy.format=batch")
	return server, addr, run
}

func TestAcceptLossOfUnreadableRecords(t *testing.T) {
	t.Parallel()
	server, addr, run := startUncachedOrders(t)
	for _, values := range []string{"a\n", "damaged\n", "b\n"} {
		run(values, "produce orders -p 0")
	}
	server.Corrupt("damaged")
	require.Equal(t, "a", run("", "consume orders -p 0 --offset 0:1"))
	require.Equal(t, "b", run("", "consume orders -p 0 --offset 2:3"))
	const lost = "served again: the records at offsets 1 to 1 cannot be read, and consumers skip them"
	preview, advice, _ := strings.Cut(run("", "topics accept-loss orders -p 0"), "; ")
	require.Equal(t, "orders/0 would be "+lost, preview)
	require.Regexp(t, "^the records may be intact, .*repair-iggy-0.10.sh.*only if that fails, accept the loss$", advice)
	requireHealth(t, "-b "+addr, "FAIL partitions orders/0: consumers wait before records that cannot be read")
	report, _ := execute(t, "cluster", "health", "-b", addr)
	require.Regexp(t, `OK +transactions`, report, "the partition returns its offsets")
	require.Equal(t, "orders/0 is "+lost, run("", "topics accept-loss orders -p 0 --execute"))
	requireHealth(t, "-b "+addr, "OK partitions 1 partition is served")
	require.Equal(t, "a b", run("", "consume orders -p 0 --offset 0:end"))
}

func TestAcceptLossReportsAFurtherLoss(t *testing.T) {
	t.Parallel()
	server, _, run := startUncachedOrders(t)
	for _, values := range []string{"a\n", "first damaged\n", "b\n", "second damaged\n", "c\n"} {
		run(values, "produce orders -p 0")
	}
	server.Corrupt("first damaged")
	server.Corrupt("second damaged")
	require.Equal(t, "a", run("", "consume orders -p 0 --offset 0:1"))
	require.Equal(t, "b", run("", "consume orders -p 0 --offset 2:3"))
	const accept = "topics accept-loss orders -p 0 --execute"
	require.Contains(t, run("", accept), "has a further loss, so repeat the command; this one is accepted: the records at offsets 1 to 1")
	require.Contains(t, run("", accept), "is served again: the records at offsets 3 to 3")
}

func TestAcceptLossOfAWholeTopic(t *testing.T) {
	t.Parallel()
	server, addr, run := startUncachedOrders(t)
	run("", "topics create events -p 3")
	for partition := range 3 {
		run("a\nb\nc\nd\n", fmt.Sprint("produce events -p ", partition))
	}
	require.NoError(t, server.Lose("shop", "events", 0, 3))
	require.NoError(t, server.Lose("shop", "events", 2, 3))
	await := func(want string) {
		require.EventuallyWithT(t, func(c *assert.CollectT) {
			require.Equal(c, want, run("", "topics accept-loss events"))
		}, time.Minute, 50*time.Millisecond)
	}
	const (
		lost  = " served again: the records at offsets 1 to 3 are lost, and new records get offsets from 1 on"
		taken = " served again: the records at offsets 1 to 3 are lost, other records have the offsets up to 1, and new records get offsets from 2 on"
	)
	await("events/0 would be" + lost + " events/2 would be" + lost)
	native := iggytest.NewNative(server, nil)
	defer native.Close()
	require.NoError(t, native.Send("shop", "events", 2, "native"))
	await("events/0 would be" + lost + " events/2 would be" + taken)
	require.Equal(t, "events/0 is"+lost+" events/2 is"+taken, run("", "topics accept-loss events --execute"))
	requireHealth(t, "-b "+addr, "OK partitions 4 partitions are served")
	run("next\n", "produce events -p 2")
	require.Equal(t, "next", run("", "consume events -p 2 --offset 2:end"))
}
