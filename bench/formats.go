package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"io"
	"io/fs"
	"path/filepath"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

const formatsCommand = "formats"

// The names of its targets, besides baselineName and kafkaName.
const batchName, recordName, embeddedName = "batch", "record", "embedded"

// smallRecord is the size of an uncompressed record's value.
const smallRecord = 100

var formatRows = []dataPathRow{
	{name: "zstd-1m", run: zstdBatches("zstd 1 MB", defaults().batch)},
	{name: "zstd-16k", run: zstdBatches("zstd 16 KiB", networkBatch)},
	{name: "100b", run: dataPath.smallRecords},
}

// runFormats compares the two formats on Iggy with each other, the embedded store, an earlier build and Kafka.
func runFormats(ctx context.Context, args []string, out io.Writer) error {
	d := dataPath{options: defaults()}
	d.partition = 4
	names := map[string]bool{}
	for _, row := range formatRows {
		names[row.name] = true
	}
	flags := flag.NewFlagSet("bench "+formatsCommand, flag.ContinueOnError)
	server := flags.String("iggy", "", "iggy-server binary, 0.9")
	flags.StringVar(&d.gateway, "gateway", "", "kafka-gateway binary")
	flags.StringVar(&d.baseline, "baseline", "", "another kafka-gateway binary to compare the record format with")
	kafka := flags.String("kafka", "", "address of a Kafka broker on this machine")
	flags.Func("only", "comma-separated rows: zstd-1m, zstd-16k, 100b (default all)", oneOrMore(&d.only, names))
	flags.IntVar(&d.rounds, "rounds", 3, "number of reported rounds")
	flags.IntVar(&d.warmup, "warmup", 3, "number of unreported rounds on Kafka")
	flags.Int64Var(&d.bytes, "bytes", 128<<20, "bytes of record values to write for each row")
	flags.Int64Var(&d.evict, "evict", 96<<20, "bytes to write to another topic before consuming zstd")
	limit := flags.Duration("limit", 15*time.Minute, "time after which bench stops and prints the figures that it has")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case *server == "" || d.gateway == "" || flags.NArg() > 0:
		return errors.New("formats requires -iggy and -gateway, and takes no addresses")
	case d.rounds < 1 || d.bytes < 1:
		return errors.New("-rounds and -bytes must be positive")
	}
	ctx, cancel := context.WithTimeout(ctx, *limit)
	defer cancel()
	rows := slices.DeleteFunc(slices.Clone(formatRows), func(row dataPathRow) bool { return d.only != nil && !slices.Contains(d.only, row.name) })
	var err error
	if d.iggy, err = startIggy(ctx, *server); err != nil {
		return err
	}
	defer d.iggy.stop()
	rep := newReport(nil, d.rounds)
	defer d.printFormats(out, rep)
	if *kafka != "" {
		if err := d.warmUpKafka(ctx, *kafka, rows); err != nil {
			return err
		}
	}
	return d.compareFormats(ctx, rows, rep)
}

func (d dataPath) compareFormats(ctx context.Context, rows []dataPathRow, rep *report) error {
	var targets []*target
	for _, g := range []struct {
		name, binary string
		flags        []string
	}{
		{batchName, d.gateway, []string{"--iggy.format=batch"}},
		{recordName, d.gateway, nil},
		{baselineName, d.baseline, nil},
		{embeddedName, d.gateway, []string{"--storage.backend=embedded", "--storage.dir=data"}},
	} {
		if g.binary == "" {
			continue
		}
		s, err := startGateway(ctx, g.name, g.binary, d.iggy.addr, g.flags...)
		if err != nil {
			return err
		}
		defer s.stop()
		if s.data = s.dir; g.name != embeddedName {
			s.data, s.iggyPID = d.iggy.dir, d.iggy.pid
		}
		targets = append(targets, s.target)
	}
	if d.kafka != nil {
		targets = append(targets, d.kafka)
	}
	return d.runRounds(ctx, rows, targets, rep)
}

// zstdBatches produces JSON records, measures their files, and has one consumer read them when they are not cached.
func zstdBatches(label string, batch int) func(dataPath, context.Context, *target, sink) error {
	return func(d dataPath, ctx context.Context, t *target, put sink) error {
		topic, err := freshTopic(ctx, t, d.partition)
		if err != nil {
			return err
		}
		defer topic.drop(ctx)
		events, bytes := jsonEvents(d.bytes, d.records)
		w := zstdWorkload(topic.name, batch, events)
		t.awaitIdle(ctx)
		before := fileSizesIn(t.data)
		produced, stored, err := fill(ctx, t, topic, franzClient{}, w, int64(len(events)), 1)
		if err != nil {
			return err
		}
		produced.putPerMB("produce "+label, bytes, put)
		if t.awaitIdle(ctx); t.data != "" {
			put("disk for "+label, "B/B", float64(fileSizesIn(t.data).growthSince(before))/float64(bytes))
		}
		filler, err := evictCache(ctx, t, d.options)
		if err != nil {
			return err
		}
		defer filler.drop(ctx)
		t.awaitIdle(ctx)
		putIggyTraffic := d.meterIggy(t)
		consumed, err := phase{setup: franzClient{}.consumer, shares: assign(stored, 1)}.measure(ctx, t, w)
		if err == nil {
			consumed.putPerMB("read uncached "+label, bytes, put)
			putIggyTraffic("read uncached "+label, bytes, put)
		}
		return err
	}
}

func (d dataPath) smallRecords(ctx context.Context, t *target, put sink) error {
	d.kinds, d.sizes, d.acks = []string{libraryClient}, []int{smallRecord}, []string{"all"}
	return throughput(ctx, t, d.options, put)
}

// fileSizes has the size of each file, by path.
type fileSizes map[string]int64

func fileSizesIn(dir string) fileSizes {
	sizes := fileSizes{}
	_ = filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Type().IsRegular() {
			if info, err := entry.Info(); err == nil {
				sizes[path] = info.Size()
			}
		}
		return nil // files of earlier topics may be disappearing
	})
	return sizes
}

// growthSince ignores the files that have shrunk or been deleted.
func (s fileSizes) growthSince(before fileSizes) (bytes int64) {
	for path, size := range s {
		bytes += max(0, size-before[path])
	}
	return bytes
}

// printFormats writes the medians, and the ratios of each round with their range.
func (d dataPath) printFormats(out io.Writer, rep *report) {
	rows := rep.rows()
	if len(rows) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s, medians of %d round(s)\n\n", d.iggy.shown, d.rounds)
	tab := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer tab.Flush()
	targets := []string{batchName, recordName, baselineName, embeddedName, kafkaName}
	pairs := [][2]string{{batchName, recordName}, {batchName, embeddedName}, {batchName, kafkaName}, {recordName, baselineName}}
	fmt.Fprintf(tab, "figure\tunit\t%s", strings.Join(targets, "\t"))
	for _, pair := range pairs {
		fmt.Fprintf(tab, "\t%s/%s", pair[0], pair[1])
	}
	for _, r := range rows {
		fmt.Fprintf(tab, "\n%s\t%s", r.Figure, r.Unit)
		r.printMedians(tab, targets)
		for _, pair := range pairs {
			fmt.Fprint(tab, "\t", ratioText(ratios(r.Values[pair[0]], r.Values[pair[1]])))
		}
	}
	fmt.Fprintln(tab)
}
