package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"runtime"
	"strings"
	"sync"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// producer holds the flags and state of one run of the "produce" command.
type producer struct {
	*options
	topic, key, format, compression string
	headers                         []string
	partition                       int32
	maxBytes                        int64
	tombstone, autoCreate, quiet    bool
	byKey                           bool // --partition-by-key
	schemas                         schemaEncoder

	// The method checkFlags derives the remaining fields from the flags.
	extraHeaders      []kgo.RecordHeader
	defaultKey        []byte
	overridePartition bool
}

func produce(o *options) *cobra.Command {
	p := &producer{options: o, compression: "none", maxBytes: 1 << 20}
	c := &cobra.Command{
		Use: "produce TOPIC", Short: "Write records from standard input to a topic", Args: requireOneName("topic"),
		Long: "Write each line of standard input to a topic as one record, and print its offset.\n\n" + formatHelp,
		Example: "  echo hello | kafka-gateway produce orders\n" +
			"  echo hello | kafka-gateway produce orders -k customer-1 -H source:web\n" +
			`  printf 'a 1\nb 2\n' | kafka-gateway produce orders -f '%k %v\n'`,
		RunE: func(c *cobra.Command, args []string) error {
			p.topic = args[0]
			// The error is reworded for the user, and its control characters are escaped.
			return escaped(o.explainError(c, p.run(c)))
		},
	}
	f := c.Flags()
	f.StringVarP(&p.key, "record-key", "k", "", "key for records that have none in the input")
	f.StringArrayVarP(&p.headers, "header", "H", nil, "header to add, as `NAME:VALUE`; may be repeated")
	f.Int32VarP(&p.partition, "partition", "p", -1, "partition to write to, instead of the one in the input or the key's")
	f.BoolVar(&p.byKey, "partition-by-key", false, "choose partitions by key, as Java clients do, even if the input names them")
	f.VarP(command.Value(&p.format, "string", parseFormat), "format", "f", "input format (default: one value on each line)")
	f.VarP(command.Enum(&p.compression, "none", "gzip", "snappy", "lz4", "zstd"), "compression", "z", "none, gzip, snappy, lz4 or zstd")
	f.Var(command.Value(&p.maxBytes, "size", parse.Size), "max-message-bytes", "maximum size of a record batch before compression")
	f.BoolVarP(&p.tombstone, "tombstone", "Z", false, "write empty values as null")
	f.BoolVar(&p.autoCreate, "allow-auto-topic-creation", false, "let the cluster create the topic")
	f.BoolVarP(&p.quiet, "quiet", "q", false, "do not print the offset of each record")
	p.schemas.addFlags(f)
	return c
}

func (p *producer) run(c *cobra.Command) error {
	p.runningCommand = c
	if err := p.checkFlags(c.Flags()); err != nil {
		return UsageError{err}
	}
	read, err := recordReader(c.InOrStdin(), p.format)
	if err != nil {
		return UsageError{fmt.Errorf("--format: %w", err)}
	}
	if err := p.schemas.load(c.Context(), c.Flags(), p.topic, p.options); err != nil {
		return err
	}
	p.schemas.warnOfAmbiguity(c.ErrOrStderr())
	if p.linesNeedJSON() {
		read = withoutBlankLines(read)
	}
	// franz-go drops the broker's error messages, so d.rejections reads them from the connections.
	d := &delivery{rejections: &rejections{}, timeout: p.timeout, maxBytes: p.maxBytes}
	p.wrapConn = d.rejections.watch
	admin, err := p.connect(c.Context(), p.clientOptions()...)
	if err != nil {
		return err
	}
	defer admin.Close()
	partitions, err := p.checkTopic(c.Context(), admin)
	if err != nil {
		return err
	}
	leaderCount := max(1, min(partitions, len(admin.kgoClient.DiscoveredBrokers())))
	d.maxUpload = leaderCount * int(p.maxRequestBytes())
	status := c.ErrOrStderr()
	if terminal.Is(c.InOrStdin()) {
		fmt.Fprintln(status, "Type one record on each line.", terminal.EndOfInput(runtime.GOOS), "ends the input.")
		status = io.Discard
	}
	progress := terminal.StartProgress(status, "producing")
	defer progress.Stop()
	// progress.Above wraps a writer so that its output does not garble the progress line.
	out := progress.Above(c.OutOrStdout())
	// An inputCheck warns about fields of the input that will be ignored.
	input := &inputCheck{topic: p.topic, out: progress.Above(c.ErrOrStderr()), warned: map[string]bool{}}
	input.retention = sync.OnceValue(func() retention { return p.readRetention(c.Context(), admin) })
	defer input.stop()
	d.client, d.acknowledged = admin.kgoClient, func(r *kgo.Record) error {
		progress.Records.Add(1)
		return p.report(out, r)
	}
	return d.run(c.Context(), func(r *inputRecord) error {
		if err := read(r); err != nil {
			return err
		}
		// A JSON record without a value becomes a tombstone. Do not warn about that with --tombstone.
		if r.warning == warningNoValue && p.tombstone {
			r.warning = ""
		}
		if err := input.check(r); err != nil {
			return err
		}
		p.applyFlags(&r.Record)
		if r.Partition < unspecified || int(r.Partition) >= partitions {
			return noSuchPartition(&r.Record)
		}
		return p.schemas.encode(r, input)
	})
}

// checkFlags validates the flags, and derives what applyFlags needs from them.
func (p *producer) checkFlags(flags *pflag.FlagSet) error {
	switch {
	case p.partition < unspecified: // unspecified is -1
		return errors.New("--partition must be a partition number, or -1")
	case p.partition != unspecified && p.byKey:
		return errors.New("--partition and --partition-by-key exclude each other")
	case p.connection.Key != "" && p.connection.Certificate == "":
		return errors.New("--key is the private key for --cert; set the record key with -k or --record-key")
	case p.maxBytes < 512 || p.maxBytes > 64<<20:
		return errors.New("--max-message-bytes must be from 512 to 64MiB")
	}
	for _, header := range p.headers {
		separator := strings.IndexAny(header, ":=")
		if separator < 1 {
			return fmt.Errorf("--header %q: write NAME:VALUE", header)
		}
		p.extraHeaders = append(p.extraHeaders, kgo.RecordHeader{Key: header[:separator], Value: []byte(header[separator+1:])})
	}
	if flags.Changed("record-key") {
		p.defaultKey = []byte(p.key)
	}
	p.overridePartition = p.byKey || flags.Changed("partition")
	return nil
}

// linesNeedJSON reports whether each line must have JSON for a schema, so that a blank line cannot be
// a record. With --tombstone, an empty value is a null, which needs no JSON.
func (p *producer) linesNeedJSON() bool {
	forValue := p.schemas.value.encoder != nil && !p.tombstone
	forKey := p.schemas.key.encoder != nil && strings.Contains(p.format, "%k")
	return forValue || forKey
}

// applyFlags sets a record's topic, and applies the flags for headers, partition, key and
// tombstones.
func (p *producer) applyFlags(r *kgo.Record) {
	r.Topic, r.Headers = p.topic, append(r.Headers, p.extraHeaders...)
	if p.overridePartition {
		r.Partition = p.partition
	}
	if r.Key == nil {
		r.Key = p.defaultKey
	}
	if len(r.Value) == 0 && p.tombstone {
		r.Value = nil
	} else if r.Value == nil && p.format != formatJSON {
		r.Value = []byte{} // only --tombstone and JSON input can write a null value
	}
}

// maxRequestBytes returns the size limit of a Produce request. Without a limit, the client would put a batch of
// every partition into one request, which a slow link would not get acknowledged for minutes. The limit does not
// slow a fast link down, because several requests are in flight at once.
func (p *producer) maxRequestBytes() int32 {
	const headerBytes = 4 << 10
	return int32(max(p.maxBytes, 1<<20)) + headerBytes // #nosec G115 -- checkFlags limits it to 64 MiB
}

func (p *producer) clientOptions() []kgo.Opt {
	codec := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[p.compression]
	opts := []kgo.Opt{
		kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(int32(p.maxBytes)), kgo.MaxBufferedBytes(maxInputRecord),
		kgo.RecordPartitioner(partitioner{}), kgo.BrokerMaxWriteBytes(p.maxRequestBytes()),
	}
	if p.autoCreate {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	return opts
}

// checkTopic reports a missing topic or partition before any input is read, and returns the number
// of partitions. With --allow-auto-topic-creation, a failed lookup is not an error, and the result
// is then math.MaxInt.
func (p *producer) checkTopic(ctx context.Context, admin adminClient) (int, error) {
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	found, err := existingTopics(ctx, admin, p.topic)
	partitions := len(found[p.topic].Partitions)
	switch {
	case err != nil && p.autoCreate:
		return math.MaxInt, nil
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return 0, fmt.Errorf("topic %s does not exist; run %s topics create %[1]s, or add --allow-auto-topic-creation", p.topic, p.program)
	case err == nil && int(p.partition) >= partitions:
		return 0, fmt.Errorf("%s has no partition %d", p.topic, p.partition)
	}
	return partitions, err
}

// report prints where a record was written.
func (p *producer) report(out io.Writer, r *kgo.Record) (err error) {
	switch {
	case p.quiet:
	case p.json:
		err = writeJSON(out, offsetRow{r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli()}, "") // no indent: one line
	default:
		_, err = fmt.Fprintf(out, "Produced to partition %d at offset %d.\n", r.Partition, r.Offset)
	}
	return err
}
