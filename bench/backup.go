package main

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"
)

const backupCommand = "backup"

// backupBench compares "storage backup" and "storage restore" with tar, on a store that it fills.
type backupBench struct {
	gateway              string
	bytes                int64
	partitions, segments int
	fsync                bool
	latency              options

	store, archive, log string // paths
	ours, baseline      sink
}

func runBackup(ctx context.Context, args []string, out io.Writer) error {
	b := &backupBench{latency: defaults()}
	flags := flag.NewFlagSet("bench backup", flag.ContinueOnError)
	flags.StringVar(&b.gateway, "gateway", "kafka-gateway", "the gateway's program")
	flags.Int64Var(&b.bytes, "bytes", 1e9, "size of the store, which is in TMPDIR")
	flags.IntVar(&b.partitions, "partitions", 1000, "number of partitions")
	flags.IntVar(&b.segments, "segments", 1, "minimum number of segments in each partition")
	flags.BoolVar(&b.fsync, "fsync", false, "run the gateway with storage.sync")
	flags.DurationVar(&b.latency.duration, "duration", b.latency.duration, "duration of each measurement of latency")
	to := flags.String("to", "", "directory for the archives (default TMPDIR)")
	rounds := flags.Int("rounds", 3, "number of rounds")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case min(b.partitions, b.segments, *rounds) < 1:
		return errors.New("-partitions, -segments and -rounds must be positive")
	}
	near, nearErr := os.MkdirTemp("", "bench-")
	defer os.RemoveAll(near)
	far, farErr := os.MkdirTemp(*to, "bench-")
	defer os.RemoveAll(far)
	if err := cmp.Or(nearErr, farErr); err != nil {
		return err
	}
	b.store, b.archive, b.log = filepath.Join(near, "data"), filepath.Join(far, "backup.tar"), filepath.Join(far, "log")
	rep := newReport([]*target{{name: "A", shown: "storage backup and restore"}, {name: "B", shown: "tar and sync; for latencies, no backup"}}, *rounds)
	b.ours, b.baseline = rep.sink(rep.targets[0]), rep.sink(rep.targets[1])

	err := b.withGateway(ctx, b.fill)
	turns := []func(context.Context) error{b.measureTar, b.measureCommands}
	for i := 0; i < len(turns)**rounds && err == nil; i++ {
		err = turns[i%len(turns)](ctx)
	}
	rep.print(out)
	return err
}

// withGateway runs a gateway on the store during work, and then stops it gracefully.
func (b *backupBench) withGateway(ctx context.Context, work func(context.Context, *target) error) error {
	log, err := os.Create(b.log)
	if err != nil {
		return err
	}
	defer log.Close()
	g, err := newLocalServer("gateway", b.gateway)
	if err != nil {
		return err
	}
	g.log = log
	g.cmd.Args = append(g.cmd.Args, "--listen", g.addr, "--admin.listen=", "--log.format=json", "--storage.dir", b.store, fmt.Sprint("--storage.sync=", b.fsync))
	if err := g.run(ctx, func() error { return g.ping(ctx) }); err != nil {
		return err
	}
	defer g.stop()
	err = cmp.Or(work(ctx, g.target), g.cmd.Process.Signal(syscall.SIGTERM))
	<-g.exited
	return err
}

// fill writes the records. Their timestamps are a second apart for each segment, which starts a new one.
func (b *backupBench) fill(ctx context.Context, g *target) error {
	const topic, largest = "bench-backup", 100_000
	cl, err := g.client(kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedBytes(64<<20))
	if err != nil {
		return err
	}
	defer cl.Close()
	_, err = kadm.NewClient(cl).CreateTopic(ctx, int32(b.partitions), 1, map[string]*string{"segment.ms": new("500")}, topic)
	perPass := b.bytes / int64(b.segments)
	value := randomBytes(int(max(min(perPass/int64(b.partitions), largest), 1)))
	began := time.Now()
	for pass := 0; pass < b.segments && err == nil; pass++ {
		at := began.Add(time.Duration(pass-b.segments) * time.Second)
		err = produceAll(ctx, cl, perPass/int64(len(value)), func(i int64) *kgo.Record {
			return &kgo.Record{Partition: int32(i % int64(b.partitions)), Value: value, Timestamp: at}
		})
	}
	return err
}

func (b *backupBench) measureTar(ctx context.Context) error {
	if _, err := b.time(ctx, b.baseline, "backup", nil, "sh", "-c", `tar -cf "$0" -C "$1" . && sync`, b.archive, b.store); err != nil {
		return err
	}
	_, err := b.timeRestore(ctx, b.baseline, "sh", "-c", `mkdir "$1" && tar -xf "$0" -C "$1" && sync`, b.archive, b.store)
	return err
}

func (b *backupBench) measureCommands(ctx context.Context) error {
	if err := b.withGateway(ctx, b.measureBackup); err != nil {
		return err
	}
	if err := b.reportPauses(); err != nil {
		return err
	}
	peak, err := b.timeRestore(ctx, b.ours, b.gateway, "storage", "restore", b.archive, "--storage.dir", b.store)
	b.ours("restore: RSS of the command", "MB", float64(peak)/1e6)
	return err
}

func (b *backupBench) measureBackup(ctx context.Context, g *target) error {
	g.awaitIdle(ctx)
	before := g.resident()
	peak, err := b.time(ctx, b.ours, "backup", g, b.gateway, "storage", "backup", b.archive, "--storage.dir", b.store)
	if err != nil {
		return err
	}
	b.ours("backup: growth of the gateway's RSS", "MB", float64(peak-before)/1e6)
	if err := cmp.Or(latency(ctx, g, b.latency, b.baseline), dropFromCache(b.store)); err != nil {
		return err
	}
	// These backups are discarded as they arrive, as on a fast network.
	measuring, done := context.WithCancel(ctx)
	var backups errgroup.Group
	backups.Go(func() error {
		for {
			err := exec.CommandContext(measuring, b.gateway, "storage", "backup", "-", "--storage.dir", b.store).Run()
			if measuring.Err() != nil {
				return nil
			}
			if err := cmp.Or(err, dropFromCache(b.store)); err != nil {
				return err
			}
		}
	})
	err = latency(ctx, g, b.latency, b.ours)
	done()
	return cmp.Or(err, backups.Wait())
}

// reportPauses takes them from the gateway's log.
func (b *backupBench) reportPauses() error {
	log, err := os.ReadFile(b.log)
	var ms []float64
	for line := range strings.Lines(string(log)) {
		var entry struct{ Pause string }
		_ = json.Unmarshal([]byte(line), &entry) // other lines have no pause
		if pause, err := time.ParseDuration(entry.Pause); err == nil {
			ms = append(ms, pause.Seconds()*1e3)
		}
	}
	if len(ms) == 0 {
		return cmp.Or(err, errors.New("the gateway has logged no pause"))
	}
	b.ours("longest pause", "ms", percentile(ms, 1))
	return nil
}

// timeRestore replaces the store with the archive, and then deletes that.
func (b *backupBench) timeRestore(ctx context.Context, put sink, command ...string) (peak int64, _ error) {
	defer os.Remove(b.archive)
	if err := os.RemoveAll(b.store); err != nil {
		return 0, err
	}
	return b.time(ctx, put, "restore", nil, command...)
}

// time reports the speed of a command whose input is not cached. It returns the largest resident memory
// of a server meanwhile, or without one, of the command.
func (b *backupBench) time(ctx context.Context, put sink, figure string, server *target, command ...string) (peak int64, _ error) {
	syscall.Sync()
	if err := cmp.Or(dropFromCache(b.store), dropFromCache(b.archive)); err != nil {
		return 0, err
	}
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	cmd.Stderr = os.Stderr
	began := time.Now()
	if err := cmd.Start(); err != nil {
		return 0, err
	}
	watched := cmp.Or(server, &target{pid: cmd.Process.Pid})
	exited := make(chan error)
	go func() { exited <- cmd.Wait() }()
	for {
		peak = max(peak, watched.resident())
		select {
		case <-time.After(20 * time.Millisecond):
		case err := <-exited:
			if err == nil {
				put(figure, "MB/s", float64(b.bytes)/1e6/time.Since(began).Seconds())
			}
			return peak, err
		}
	}
}
