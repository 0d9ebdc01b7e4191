//go:build clients

package cli

import (
	"os/exec"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

// This file tests Spring and Spark, and holds what they share with the tests of Debezium and Flink. Each application copies numbers.

// frameworkLifetime is the time after which an application is killed.
const frameworkLifetime = 15 * time.Minute

// oneFramework lets one application run at a time, because each keeps two cores busy while it starts.
var oneFramework sync.Mutex

func eachFramework(t *testing.T, coordinator string, test func(*testing.T, killable)) {
	eachKillable(t, coordinator, func(t *testing.T, g killable) {
		oneFramework.Lock()
		t.Cleanup(oneFramework.Unlock)
		test(t, g)
	})
}

// startFramework starts an application, and shows its standard output too if the test fails.
func startFramework(t *testing.T, cmd *exec.Cmd) *process {
	p := startJavaFor(t, frameworkLifetime, cmd)
	t.Cleanup(func() {
		if t.Failed() {
			t.Log(p.String())
		}
	})
	return p
}

// pipeline feeds an application the numbers from 0, and reads what it has copied.
type pipeline struct {
	write  func(numbers []string)
	output *committedReader
	// number extracts it from a record of the output.
	number func(*kgo.Record) string
	input  []string
}

func valueOf(r *kgo.Record) string { return string(r.Value) }

// writerTo returns a function that spreads numbers over the partitions of a topic.
func writerTo(t *testing.T, addr, topic string, partitions int) func([]string) {
	return func(numbers []string) {
		var records []*kgo.Record
		for i, n := range numbers {
			records = append(records, &kgo.Record{Topic: topic, Partition: int32(i % partitions), Value: []byte(n)})
		}
		produceAll(t, addr, records...)
	}
}

func (p *pipeline) feed(count int) {
	first := len(p.input)
	for i := range count {
		p.input = append(p.input, strconv.Itoa(first+i))
	}
	p.write(p.input[first:])
}

// await reads until the output has all of the input, and nothing else. It allows duplicates.
func (p *pipeline) await() {
	t := p.output.t
	t.Helper()
	for {
		copied := p.numbers(p.output.records)
		require.Subset(t, p.input, copied)
		slices.Sort(copied)
		missing := len(p.input) - len(slices.Compact(copied))
		if missing == 0 {
			return
		}
		p.output.awaitTotal(len(p.output.records) + missing)
	}
}

func (p *pipeline) numbers(records []*kgo.Record) []string {
	numbers := []string{}
	for _, r := range records {
		numbers = append(numbers, p.number(r))
	}
	return numbers
}

// acrossRestarts restarts the gateway cleanly while the application is idle, and kills it while it works.
// settle is called after the first restart.
func (p *pipeline) acrossRestarts(g killable, settle func()) {
	p.feed(24)
	p.await()
	g.restartCleanly()
	settle()
	p.feed(1) // alone, so that it meets every error that the restart causes
	p.await()

	p.feed(120)
	p.output.awaitTotal(len(p.output.records) + 1)
	p.feed(120)
	g.restart()
	p.feed(24)
	p.await()
}

func installSpring(t *testing.T) string {
	return installJava(t, "spring", "pom-spring.xml", "SpringOrders.java")
}

func TestSpring(t *testing.T) {
	classPath := installSpring(t)
	for _, coordinator := range []string{"memory", "durable"} {
		t.Run(coordinator, func(t *testing.T) {
			eachFramework(t, coordinator, func(t *testing.T, g killable) { testSpring(t, classPath, g) })
		})
	}
}

func testSpring(t *testing.T, classPath string, g killable) {
	const listeners = 12
	app := startFramework(t, withOptions(java(classPath, "SpringOrders", g.addr), []string{"-Dlogging.level.root=warn"}))
	// A rebalance would make a listener read a skipped record again, and so hide the loss.
	awaitListeners := func() {
		require.Eventually(t, func() bool {
			groups, _ := g.Admin.DescribeGroups(t.Context(), "billing")
			return groups["billing"].State == "Stable" && len(groups["billing"].Members) == listeners
		}, 3*time.Minute, 200*time.Millisecond, "all listeners in the group")
	}
	awaitListeners()
	billing := pipeline{write: writerTo(t, g.addr, "orders", listeners), output: readCommitted(t, g.addr, "invoices"), number: valueOf}
	billing.acrossRestarts(g, awaitListeners)

	mailed := pipeline{output: readCommitted(t, g.addr, "mails"), number: valueOf}
	failed := pipeline{output: readCommitted(t, g.addr, "invoices-dlt"), number: valueOf}
	for _, n := range billing.input {
		if strings.HasSuffix(n, "13") {
			failed.input = append(failed.input, n)
		} else {
			mailed.input = append(mailed.input, n)
		}
	}
	mailed.await()
	failed.await()
	app.stop()
	require.ElementsMatch(t, billing.input, valuesOf(g.CommittedRecords(t, "invoices")), "each order has one invoice")
}

func TestSpark(t *testing.T) {
	classPath := installJava(t, "spark", "pom-spark.xml", "SparkCopy.java")
	eachFramework(t, "memory", func(t *testing.T, g killable) {
		createTopic(t, g.addr, "events", 2, nil)
		createTopic(t, g.addr, "copies", 1, nil)
		dir := t.TempDir()
		start := func() (stop func()) {
			cmd := withOptions(java(classPath, "SparkCopy", g.addr, "checkpoint"), []string{
				"--add-opens=java.base/sun.nio.ch=ALL-UNNAMED", "--add-opens=java.base/java.nio=ALL-UNNAMED",
				"-Djava.io.tmpdir=" + dir,
			})
			cmd.Args[slices.Index(cmd.Args, smallHeap)] = "-Xmx1g"
			cmd.Dir, cmd.Env = dir, append(cmd.Environ(), "SPARK_LOCAL_IP=127.0.0.1")
			stdin, err := cmd.StdinPipe()
			require.NoError(t, err)
			app := startFramework(t, cmd)
			return func() {
				require.NoError(t, stdin.Close())
				app.wait()
				require.True(t, cmd.ProcessState.Success())
			}
		}
		stop := start()
		p := pipeline{write: writerTo(t, g.addr, "events", 2), output: readCommitted(t, g.addr, "copies"), number: valueOf}
		p.acrossRestarts(g, func() {})
		stop()

		// Spark's sink may repeat records after a failure, but a start from the checkpoint copies only the new ones.
		copied, written := len(g.CommittedRecords(t, "copies")), len(p.input)
		p.feed(10)
		start()()
		require.ElementsMatch(t, p.input[written:], valuesOf(g.CommittedRecords(t, "copies")[copied:]))
	})
}
