// Command migrate compares kafka-gateway migrate with MirrorMaker 2. It fills a topic on the source,
// has each tool copy it to the target in turn, and prints their rates, CPU time and peak memory:
//
//	go run ./bench/migrate -gateway bin/kafka-gateway -mirrormaker connect-mirror-maker.sh SOURCE TARGET
//
// The time counts from the first record on the target to the last, so it leaves out the start of the
// JVM. Topics are named "bench-…" and deleted afterwards; MirrorMaker's own begin with "mm2-" and stay.
package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"os/signal"
	"path/filepath"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

type options struct {
	gateway, mirrorMaker string
	source, target       string
	bytes                int64
	size, partitions     int
	limit                time.Duration
}

func main() {
	var o options
	flag.StringVar(&o.gateway, "gateway", "kafka-gateway", "the gateway's binary")
	flag.StringVar(&o.mirrorMaker, "mirrormaker", "", "command that starts MirrorMaker 2, split at spaces (default: measure only migrate)")
	flag.Int64Var(&o.bytes, "bytes", 1<<30, "bytes of record values")
	flag.IntVar(&o.size, "size", 1024, "bytes of one value")
	flag.IntVar(&o.partitions, "partitions", 6, "number of partitions")
	flag.DurationVar(&o.limit, "limit", 90*time.Second, "longest time for one tool; its rate then counts what it has copied")
	flag.Parse()
	if flag.NArg() != 2 || o.size < 1 || o.bytes < int64(o.size) || o.partitions < 1 || o.partitions > 10_000 {
		fmt.Fprintln(os.Stderr, "usage: migrate [flags] SOURCE TARGET, with positive sizes")
		os.Exit(2)
	}
	o.source, o.target = flag.Arg(0), flag.Arg(1)
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	defer stop()
	if err := run(ctx, o); err != nil {
		fmt.Fprintln(os.Stderr, "migrate:", err)
		os.Exit(1)
	}
}

func run(ctx context.Context, o options) error {
	topic := fmt.Sprint("bench-", time.Now().UnixMilli())
	source, err := kgo.NewClient(kgo.SeedBrokers(o.source), kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RecordPartitioner(kgo.RoundRobinPartitioner()))
	if err != nil {
		return err
	}
	defer source.Close()
	target, err := kadm.NewOptClient(kgo.SeedBrokers(o.target), kgo.MetadataMinAge(10*time.Millisecond))
	if err != nil {
		return err
	}
	defer target.Close()
	defer remove(kadm.NewClient(source), topic)
	if err := fill(ctx, source, topic, o); err != nil {
		return fmt.Errorf("filling the source: %w", err)
	}
	dir, err := os.MkdirTemp("", "bench")
	if err != nil {
		return err
	}
	defer os.RemoveAll(dir)
	properties := filepath.Join(dir, "mm2.properties")
	if err := os.WriteFile(properties, fmt.Appendf(nil, mirrorMakerProperties, topic, o.source, o.target, o.partitions), 0o600); err != nil {
		return err
	}

	table := tabwriter.NewWriter(os.Stdout, 0, 0, 2, ' ', 0)
	defer table.Flush()
	fmt.Fprintln(table, "tool\tcopied MB\tMB/s\tfirst record after s\tCPU ms/MB, with startup\tpeak memory MB")
	for _, tool := range []struct {
		name    string
		command []string
		args    []string
	}{
		{"migrate", []string{o.gateway}, []string{"migrate", "run", "--from", o.source, "--to", o.target, "--topics", topic, "--state-topic", topic + "-state", "--skip-acls", "--skip-quotas"}},
		{"MirrorMaker 2", strings.Fields(o.mirrorMaker), []string{properties, "--clusters", "new"}},
	} {
		if len(tool.command) == 0 {
			continue
		}
		m, err := measure(ctx, append(tool.command, tool.args...), target, topic, o)
		if remove(target, topic, topic+"-state"); err != nil {
			return fmt.Errorf("%s: %w", tool.name, err)
		}
		megabytes := func(records int64) float64 { return float64(records) * float64(o.size) / 1e6 }
		fmt.Fprintf(table, "%s\t%.0f\t%.1f\t%.1f\t%.1f\t%.0f\n", tool.name, megabytes(m.last.records),
			megabytes(m.last.records-m.first.records)/(m.last.after-m.first.after).Seconds(), m.first.after.Seconds(),
			1000*m.cpu.Seconds()/megabytes(m.last.records), float64(m.peakKiB)*1024/1e6)
	}
	return nil
}

// mirrorMakerProperties give MirrorMaker a task for each partition and large batches. With its
// defaults, one task and 16 KiB, it is much slower.
const mirrorMakerProperties = `
clusters=%[1]s,new
%[1]s.bootstrap.servers=%[2]s
new.bootstrap.servers=%[3]s
%[1]s->new.enabled=true
%[1]s->new.topics=%[1]s
tasks.max=%[4]d
new.producer.batch.size=524288
new.producer.linger.ms=20
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
offset-syncs.topic.location=target
emit.heartbeats.enabled=false
sync.topic.acls.enabled=false
replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset-syncs.topic.replication.factor=1
config.storage.replication.factor=1
offset.storage.replication.factor=1
status.storage.replication.factor=1
offset.storage.partitions=1
status.storage.partitions=1
plugin.discovery=service_load
`

func remove(admin *kadm.Client, topics ...string) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	if _, err := admin.DeleteTopics(ctx, topics...); err != nil {
		fmt.Fprintln(os.Stderr, "migrate: deleting topics:", err)
	}
}

func fill(ctx context.Context, source *kgo.Client, topic string, o options) error {
	if _, err := kadm.NewClient(source).CreateTopic(ctx, int32(o.partitions), 1, nil, topic); err != nil { // #nosec G115 -- main has checked it
		return err
	}
	value := make([]byte, o.size)
	_, _ = rand.NewChaCha8([32]byte{}).Read(value)
	produced := kgo.AbortingFirstErrPromise(source)
	for range o.bytes / int64(o.size) {
		source.Produce(ctx, &kgo.Record{Value: value}, produced.Promise())
	}
	return produced.Err()
}

// sample is the number of records on the target at a time after a tool's start.
type sample struct {
	after   time.Duration
	records int64
}

type measurement struct {
	first, last sample
	cpu         time.Duration
	peakKiB     int64
}

// measure runs a tool until the target has all records.
func measure(ctx context.Context, args []string, target *kadm.Client, topic string, o options) (m measurement, err error) {
	ctx, cancel := context.WithTimeout(ctx, o.limit)
	defer cancel()
	cmd := exec.CommandContext(ctx, args[0], args[1:]...) // #nosec G204 -- the user names the tools
	cmd.Stderr = os.Stderr
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return m, err
	}
	for ; m.last.records < o.bytes/int64(o.size) && ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
		m.peakKiB = max(m.peakKiB, peakKiB(cmd.Process.Pid))
		ends, err := target.ListEndOffsets(ctx, topic)
		if err != nil || ends.Error() != nil {
			continue // the tool has yet to create the topic
		}
		m.last = sample{after: time.Since(began)}
		if ends.Each(func(end kadm.ListedOffset) { m.last.records += end.Offset }); m.first.records == 0 {
			m.first = m.last
		}
	}
	cancel()
	_ = cmd.Wait() // it may have been killed
	if m.last.records == m.first.records {
		return m, errors.New("no rate was measured: it copied nothing within -limit, or -bytes is too small")
	}
	m.cpu = cmd.ProcessState.UserTime() + cmd.ProcessState.SystemTime()
	return m, nil
}

// peakKiB returns the peak resident memory of a running process on Linux, or else zero. The figure of
// getrusage would include that of this process.
func peakKiB(pid int) (peak int64) {
	status, _ := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	_, rest, _ := strings.Cut(string(status), "VmHWM:")
	_, _ = fmt.Sscan(rest, &peak)
	return peak
}
