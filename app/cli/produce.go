package cli

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/internal/parse"
)

// producer is one run of the command produce.
type producer struct {
	*options
	topic, key, format, compression string
	headers                         []string
	partition                       int32
	maxBytes                        int64
	tombstone, autoCreate, quiet    bool
}

func produce(o *options) *cobra.Command {
	p := &producer{options: o, compression: "none", maxBytes: 1 << 20}
	c := &cobra.Command{
		Use: "produce TOPIC", Short: "Write records from standard input to a topic", Args: one("topic"),
		Long: "Write each line of standard input to a topic as one record, and print its offset.\n\n" + formatHelp,
		Example: "  echo hello | kafka-gateway produce orders\n" +
			"  echo hello | kafka-gateway produce orders -k customer-1 -H source:web\n" +
			`  printf 'a 1\nb 2\n' | kafka-gateway produce orders -f '%k %v\n'`,
		RunE: func(c *cobra.Command, args []string) error {
			p.topic = args[0]
			return escaped(o.explain(c, p.run(c)))
		},
	}
	f := c.Flags()
	f.StringVarP(&p.key, "record-key", "k", "", "key for records that have none in the input")
	f.StringArrayVarP(&p.headers, "header", "H", nil, "header to add, as `NAME:VALUE`; may be repeated")
	f.Int32VarP(&p.partition, "partition", "p", -1, "partition to write to; -1 chooses by the key, as Java clients do")
	f.VarP(command.Value(&p.format, "string", parseFormat), "format", "f", "input format (default: one value on each line)")
	f.VarP(command.Enum(&p.compression, "none", "gzip", "snappy", "lz4", "zstd"), "compression", "z", "none, gzip, snappy, lz4 or zstd")
	f.Var(command.Value(&p.maxBytes, "size", parse.Size), "max-message-bytes", "maximum size of a record batch before compression")
	f.BoolVarP(&p.tombstone, "tombstone", "Z", false, "write empty values as null")
	f.BoolVar(&p.autoCreate, "allow-auto-topic-creation", false, "let the cluster create the topic")
	f.BoolVarP(&p.quiet, "quiet", "q", false, "do not print the offset of each record")
	return c
}

func (p *producer) run(c *cobra.Command) error {
	read, err := p.reader(c)
	if err != nil {
		return UsageError{err}
	}
	admin, err := p.connect(c.Context(), p.clientOptions()...)
	if err != nil {
		return err
	}
	defer admin.Close()
	if err := p.checkTopic(c.Context(), admin); err != nil {
		return err
	}
	status := c.ErrOrStderr()
	if terminal.Is(c.InOrStdin()) {
		fmt.Fprintln(status, "Type one record on each line. Ctrl-D ends the input.")
		status = io.Discard
	}
	progress := terminal.StartProgress(status, "producing")
	defer progress.Stop()
	out := progress.Above(c.OutOrStdout())
	return p.send(c.Context(), admin.raw, read, func(r *kgo.Record) error {
		progress.Records.Add(1)
		return p.report(out, r)
	})
}

// reader returns a function that reads the next record and applies the flags to it.
func (p *producer) reader(c *cobra.Command) (readRecord, error) {
	switch {
	case p.partition < -1:
		return nil, errors.New("--partition must be a partition number, or -1")
	case p.connection.Key != "" && p.connection.Certificate == "":
		return nil, errors.New("--key is the private key for --cert; set the record key with -k or --record-key")
	case p.maxBytes < 512 || p.maxBytes > 64<<20:
		return nil, errors.New("--max-message-bytes must be from 512 to 64MiB")
	}
	var headers []kgo.RecordHeader
	for _, header := range p.headers {
		at := strings.IndexAny(header, ":=")
		if at < 1 {
			return nil, fmt.Errorf("--header %q: write NAME:VALUE", header)
		}
		headers = append(headers, kgo.RecordHeader{Key: header[:at], Value: []byte(header[at+1:])})
	}
	read, err := recordReader(c.InOrStdin(), p.format)
	if err != nil {
		return nil, fmt.Errorf("--format: %w", err)
	}
	hasKey := c.Flags().Changed("record-key")
	return func() (*kgo.Record, error) {
		r, err := read()
		if err != nil {
			return nil, err
		}
		r.Topic, r.Partition, r.Headers = p.topic, p.partition, append(r.Headers, headers...)
		if r.Key == nil && hasKey {
			r.Key = []byte(p.key)
		}
		if len(r.Value) == 0 && p.tombstone {
			r.Value = nil
		} else if r.Value == nil && p.format != formatJSON {
			r.Value = []byte{} // only -Z and JSON's null write a tombstone
		}
		return r, nil
	}, nil
}

func (p *producer) clientOptions() []kgo.Opt {
	codec := map[string]kgo.CompressionCodec{
		"none": kgo.NoCompression(), "gzip": kgo.GzipCompression(), "snappy": kgo.SnappyCompression(),
		"lz4": kgo.Lz4Compression(), "zstd": kgo.ZstdCompression(),
	}[p.compression]
	opts := []kgo.Opt{kgo.ProducerBatchCompression(codec), kgo.ProducerBatchMaxBytes(int32(p.maxBytes)), kgo.MaxBufferedBytes(maxInputRecord)}
	if p.partition >= 0 {
		opts = append(opts, kgo.RecordPartitioner(kgo.ManualPartitioner()))
	}
	if p.autoCreate {
		opts = append(opts, kgo.AllowAutoTopicCreation())
	}
	return opts
}

// checkTopic reports a missing topic or partition before any input is read.
func (p *producer) checkTopic(ctx context.Context, admin cluster) error {
	if p.autoCreate {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, p.timeout)
	defer cancel()
	found, err := existing(ctx, admin, p.topic)
	if errors.Is(err, kerr.UnknownTopicOrPartition) {
		return fmt.Errorf("topic %s does not exist; run kafka-gateway topics create %[1]s, or add --allow-auto-topic-creation", p.topic)
	}
	if _, has := found[p.topic].Partitions[p.partition]; err == nil && p.partition >= 0 && !has {
		return fmt.Errorf("%s has no partition %d", p.topic, p.partition)
	}
	return err
}

// send produces all records and waits for their acknowledgements. It stops at the first
// error. Records before an unreadable one are still delivered.
func (p *producer) send(ctx context.Context, client *kgo.Client, read readRecord, acknowledged func(*kgo.Record) error) error {
	ctx, fail := context.WithCancelCause(ctx)
	defer fail(nil)
	// An idempotent producer retries forever when it does not know the outcome.
	watch := newWatchdog(p.timeout, func() { fail(context.DeadlineExceeded) })
	ended := make(chan error, 1)
	go func() { // a read cannot be interrupted, so nothing waits for this goroutine after a failure
		for n := 1; ctx.Err() == nil; n++ {
			r, err := read()
			if errors.Is(err, io.EOF) {
				break
			}
			if err != nil {
				ended <- fmt.Errorf("record %d of the input: %v", n, err)
				return
			}
			watch.sent()
			client.Produce(ctx, r, func(r *kgo.Record, err error) {
				watch.completed(func() {
					if err != nil {
						fail(fmt.Errorf("record %d was not produced: %w", n, p.cause(r, err)))
					} else if err := acknowledged(r); err != nil {
						fail(err)
					}
				})
			})
		}
		ended <- nil
	}()
	select {
	case <-ctx.Done():
		return context.Cause(ctx)
	case err := <-ended:
		_ = client.Flush(ctx) // fails only if ctx ends
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		return err
	}
}

// cause names the limits that a large record can exceed.
func (p *producer) cause(r *kgo.Record, err error) error {
	if !errors.Is(err, kerr.MessageTooLarge) {
		return plain(err)
	}
	return explained{kerr.MessageTooLarge, fmt.Sprintf("its value has %d bytes; a batch must fit both --max-message-bytes (%s) and the topic's max.message.bytes",
		len(r.Value), parse.FormatSize(p.maxBytes))}
}

// report prints where a record was written.
func (p *producer) report(out io.Writer, r *kgo.Record) (err error) {
	switch {
	case p.quiet:
	case p.json:
		err = writeJSON(out, offsetRow{r.Topic, r.Partition, r.Offset, r.Timestamp.UnixMilli()}, "")
	default:
		_, err = fmt.Fprintf(out, "Produced to partition %d at offset %d.\n", r.Partition, r.Offset)
	}
	return err
}
