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

	"github.com/iggykafka/gateway/internal/test/porttest"
)

const formatsCommand = "formats"

// The names of its targets, besides baselineName and kafkaName.
const (
	batchName, recordName, embeddedName     = "batch", "record", "embedded"
	baselineBatchName, baselineEmbeddedName = "baseline-batch", "baseline-embedded"
)

var (
	// gatewayServers are the values of -servers that run this gateway.
	gatewayServers = []string{batchName, recordName, baselineBatchName, baselineName, embeddedName, baselineEmbeddedName}
	// formatServers are all its values for formats, in the order of the table.
	formatServers = slices.Concat(gatewayServers, []string{apacheName, nativeName})
)

func usesIggy(server string) bool { return server != embeddedName && server != baselineEmbeddedName }

// smallRecord is the size of an uncompressed record's value.
const smallRecord = 100

var formatRows = []comparisonRow{
	{name: "zstd-1m", run: zstdBatches("zstd 1 MB", defaults().batch)},
	{name: "zstd-16k", run: zstdBatches("zstd 16 KiB", networkBatch)},
	{name: "100b", run: uncompressed(smallRecord)},
	{name: "1k", run: uncompressed(kibRecord)},
	{name: "backlog", run: withOptions(readUsualBacklog)},
	{name: "latency", run: withOptions(latency)},
	{name: "native-latency", run: withOptions(nativeLatency), only: func(t *target) bool { return t.stream != nil }},
	{name: "commits", run: withOptions(commits)},
	{name: "transactions", run: withOptions(transactions), only: func(t *target) bool { return t.kind == kafkaServer }},
	{name: "stock-1", run: stockProducers(1), stock: true},
	{name: "stock-12", run: stockProducers(12), stock: true},
}

// formatsRun is the servers that the commands formats and clients start.
type formatsRun struct {
	comparison
	servers      []string
	production   production
	fsync        bool
	gatewayFlags []string
}

// addServerFlags declares the flags that choose and configure the servers.
func (d *formatsRun) addServerFlags(flags *flag.FlagSet, known []string) (iggy, kafka *string) {
	flags.StringVar(&d.gateway, "gateway", "", "kafka-gateway binary")
	flags.StringVar(&d.baseline, "baseline", "", "another kafka-gateway binary to compare it with")
	servers := fmt.Sprintf("comma-separated servers: %s (default %s)", strings.Join(known, ", "), strings.Join(d.servers, ","))
	flags.Func("servers", servers, oneOrMore(&d.servers, setOf(known)))
	flags.BoolVar(&d.fsync, "fsync", true, "let the gateways call fsync, as they do by default")
	d.production.addFlags(flags)
	return flags.String("iggy", "", "iggy-server binary, 0.9 or later"), flags.String("kafka", "", "address of a Kafka broker on this machine")
}

// runFormats compares the two formats on Iggy with each other, the embedded store, an earlier build, Kafka,
// Apache's gateway and a native client.
func runFormats(ctx context.Context, args []string, out io.Writer) error {
	d := formatsRun{comparison: comparison{options: defaults()}, servers: gatewayServers}
	d.partition = 4
	names := map[string]bool{}
	for _, row := range formatRows {
		names[row.name] = true
	}
	flags := flag.NewFlagSet("bench "+formatsCommand, flag.ContinueOnError)
	server, kafka := d.addServerFlags(flags, formatServers)
	flags.Func("only", "comma-separated rows: zstd-1m, zstd-16k, 100b, 1k, backlog, latency, native-latency, commits, transactions, stock-1, stock-12 (default all)", oneOrMore(&d.only, names))
	flags.IntVar(&d.rounds, "rounds", 3, roundsHelp)
	flags.IntVar(&d.warmup, "warmup", 3, "number of unreported rounds on Kafka")
	flags.Int64Var(&d.bytes, "bytes", 128<<20, "bytes of record values to write for each row")
	flags.Int64Var(&d.records, "records", d.records, "maximum number of records to write for each row")
	flags.Int64Var(&d.evict, "evict", 96<<20, "bytes to write to another topic before consuming zstd")
	d.addBacklogFlags(flags)
	flags.IntVar(&d.rate, "rate", d.rate, "records per second, for latency")
	flags.DurationVar(&d.duration, "duration", 2*time.Second, "duration of the latencies, commits and transactions")
	flags.StringVar(&d.java, "java", "", "command of Kafka's producer benchmark, such as kafka-producer-perf-test.sh, for stock-1 and stock-12")
	d.addJavaWarmUpFlag(flags)
	flags.StringVar(&d.librdkafka, "librdkafka", "", "command with the same arguments, such as 'python3 bench/librdkafka-perf-test.py'")
	flags.DurationVar(&d.delay, "delay", 0, "delay of Iggy's responses to the gateways")
	limit := flags.Duration("limit", 15*time.Minute, "time after which bench stops and prints the figures that it has")
	switch err := flags.Parse(args); {
	case errors.Is(err, flag.ErrHelp):
		return nil
	case err != nil:
		return err
	case *server == "" || d.gateway == "" || flags.NArg() > 0:
		return errors.New("formats requires -iggy and -gateway, and takes no addresses")
	case d.rounds < 1 || d.bytes < 1 || d.records < 1:
		return errors.New("-rounds, -bytes and -records must be positive")
	case d.delay < 0:
		return errors.New("-delay must not be negative")
	}
	rows, err := d.selectedRows()
	if err != nil {
		return err
	}
	if d.login, err = d.production.login(); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, *limit)
	defer cancel()
	if d.iggy, err = startIggy(ctx, *server); err != nil {
		return err
	}
	defer d.iggy.stop()
	if d.delay > 0 {
		d.relay, err = startRelay(ctx, d.iggy.addr)
		if err != nil {
			return err
		}
		defer d.relay.close()
		d.relay.setDelay(d.delay)
	}
	rep := newReport(nil, d.rounds)
	defer d.printFormats(out, rep)
	if *kafka != "" {
		if err := d.warmUpKafka(ctx, *kafka, rows); err != nil {
			return err
		}
	}
	return d.withServers(ctx, func(targets []*target) error { return d.runRounds(ctx, rows, targets, rep) })
}

// selectedRows returns the rows that -only names, or else all that can run.
func (d formatsRun) selectedRows() ([]comparisonRow, error) {
	canRunStock := (d.java != "" || d.librdkafka != "") && !d.production.enabled
	var rows []comparisonRow
	for _, row := range formatRows {
		named, canRun := slices.Contains(d.only, row.name), canRunStock || !row.stock
		if named && !canRun {
			return nil, fmt.Errorf("%s requires -java or -librdkafka, and does not support -production", row.name)
		}
		if named || d.only == nil && canRun {
			rows = append(rows, row)
		}
	}
	return rows, nil
}

// withServers runs the gateways during a call of use, which also gets Kafka.
func (d formatsRun) withServers(ctx context.Context, use func([]*target) error) error {
	var targets []*target
	for _, name := range d.servers {
		if name == nativeName {
			t, err := d.nativeTarget(ctx)
			if err != nil {
				return err
			}
			targets = append(targets, t)
			continue
		}
		s, err := d.start(ctx, name)
		if err != nil {
			return err
		}
		if s != nil {
			defer s.stop()
			targets = append(targets, s.target)
		}
	}
	if d.kafka != nil {
		targets = append(targets, d.kafka)
	}
	if len(targets) == 0 {
		return errors.New("these servers require -baseline or " + apacheVariable)
	}
	for _, t := range targets {
		defer t.dropBacklogs(ctx)
	}
	return use(targets)
}

// start starts a gateway. It returns nil if its program is not named.
func (d formatsRun) start(ctx context.Context, name string) (*localServer, error) {
	if name == apacheName {
		return d.startApache(ctx)
	}
	binary := d.gateway
	if strings.HasPrefix(name, baselineName) {
		binary = d.baseline
	}
	if binary == "" {
		return nil, nil
	}
	admin, err := porttest.Reserve()
	if err != nil {
		return nil, err
	}
	s, err := newLocalServer(name, binary)
	if err != nil {
		admin.Release()
		return nil, err
	}
	s.admin, s.cmd.Args = admin, append(s.cmd.Args, "--admin.listen", admin.Address)
	batches := name == batchName || name == baselineBatchName
	if batches {
		s.cmd.Args = append(s.cmd.Args, "--iggy.format=batch")
	}
	s.cmd.Args = append(s.cmd.Args, d.gatewayFlags...)
	if d.fsync || d.production.enabled {
		s.cmd.Args = append(s.cmd.Args, "--storage.sync=true", "--iggy.durability=fsync")
	}
	if err := d.production.apply(ctx, s); err != nil {
		s.stop()
		return nil, err
	}
	if !usesIggy(name) {
		s.data = s.dir
		return s, s.runWithStorage(ctx, "--storage.backend=embedded", "--storage.dir=data")
	}
	s.data, s.iggyPID, s.metrics = d.iggy.dir, d.iggy.pid, "http://"+admin.Address+"/metrics"
	stream := &iggyStream{address: d.iggyAddress(), name: newTopicName()}
	if !batches && strings.Contains(d.iggy.shown, " 0.10.") { // the SDK speaks to no earlier server
		s.stream = stream
	}
	return s, s.runGateway(ctx, stream.address, stream.name)
}

// zstdBatches produces JSON records, measures their files, and has one consumer read them when they are not cached.
func zstdBatches(label string, batch int) func(comparison, context.Context, *target, sink) error {
	return func(d comparison, ctx context.Context, t *target, put sink) error {
		events, bytes := jsonEvents(d.bytes, d.records)
		topic, err := freshTopic(ctx, t, d.partition)
		if err != nil {
			return err
		}
		defer topic.drop(ctx)
		w := zstdWorkload(topic.name, batch, events)
		t.awaitIdle(ctx)
		before := fileSizesIn(t.data)
		if err := warmMemory(ctx, t, d.options, bytes); err != nil {
			return err
		}
		produced, stored, err := fill(ctx, t, topic, t.clientOr(franzClient{}), w, int64(len(events)), 1)
		if err != nil {
			return err
		}
		produced.putPerMB("produce "+label, bytes, put)
		if t.awaitIdle(ctx); t.data != "" {
			put("disk for "+label, "B/B", float64(fileSizesIn(t.data).growthSince(before))/float64(bytes))
		}
		if t.kind == kafkaServer {
			filler, err := evictCache(ctx, t, d.options)
			if err != nil {
				return err
			}
			defer filler.drop(ctx)
		}
		t.awaitIdle(ctx)
		putIggyTraffic := d.meterIggy(t)
		consumed, err := phase{setup: t.clientOr(franzClient{}).consumer, shares: assign(stored, 1)}.measure(ctx, t, w)
		if err == nil {
			consumed.putPerMB("read uncached "+label, bytes, put)
			putIggyTraffic("read uncached "+label, bytes, put)
		}
		return err
	}
}

func uncompressed(size int) func(comparison, context.Context, *target, sink) error {
	return func(d comparison, ctx context.Context, t *target, put sink) error {
		d.sizes, d.acks = []int{size}, []string{"all"}
		return throughput(ctx, t, d.options, put)
	}
}

func stockProducers(partitions int) func(comparison, context.Context, *target, sink) error {
	return func(d comparison, ctx context.Context, t *target, put sink) error {
		d.partition = partitions
		return stock(ctx, t, d.options, put)
	}
}

func withOptions(measure func(context.Context, *target, options, sink) error) func(comparison, context.Context, *target, sink) error {
	return func(d comparison, ctx context.Context, t *target, put sink) error {
		return measure(ctx, t, d.options, put)
	}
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

// printFormats writes the medians, and their ratios.
func (d comparison) printFormats(out io.Writer, rep *report) {
	rows := rep.rows()
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(out)
	if d.iggy != nil {
		fmt.Fprintf(out, "%s, ", d.iggy.shown)
	}
	fmt.Fprintf(out, "%s%s\n\n", rep.heading(), congestionControl())
	tab := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer tab.Flush()
	absent := func(name string) bool {
		return !slices.ContainsFunc(rows, func(r row) bool { return r.Values[name] != nil })
	}
	targets := slices.DeleteFunc(append(slices.Clone(formatServers), kafkaName), absent)
	pairs := slices.DeleteFunc([][2]string{
		{batchName, recordName}, {batchName, baselineBatchName}, {batchName, embeddedName}, {batchName, kafkaName},
		{recordName, baselineName}, {recordName, kafkaName}, {baselineBatchName, kafkaName}, {embeddedName, kafkaName},
		{embeddedName, baselineEmbeddedName}, {batchName, apacheName}, {recordName, apacheName}, {recordName, nativeName},
	}, func(pair [2]string) bool { return absent(pair[0]) || absent(pair[1]) })
	fmt.Fprintf(tab, "figure\tunit\t%s", strings.Join(targets, "\t"))
	for _, pair := range pairs {
		fmt.Fprintf(tab, "\t%s/%s", pair[0], pair[1])
	}
	for _, r := range rows {
		if r.Unit == requestsUnit {
			continue
		}
		fmt.Fprintf(tab, "\n%s\t%s", r.Figure, r.Unit)
		r.printMedians(tab, targets)
		for _, pair := range pairs {
			fmt.Fprint(tab, "\t", quotientText(r.Values[pair[0]], r.Values[pair[1]]))
		}
	}
	fmt.Fprintln(tab)
	// A round without some request has no value for it, so the means are known only if no round is missing.
	if rep.fewestRounds() == rep.rounds {
		printIggyRequests(tab, rows, rep.rounds)
	}
}
