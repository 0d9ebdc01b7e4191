package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/slowlink"
	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/internal/util/oserr"
)

// consumer holds the flags and state of one run of the "consume" command.
type consumer struct {
	*options
	offsets       offsetRange // --offset: where to start and stop
	group, format string
	partitions    []int32
	limit         int64 // --num; 0 means no limit
	readCommitted bool
	outages       outageTracker
	damage        damageFinder
	downloads     slowlink.DownloadTracker
	registry      registryFlags
}

const outputHelp = `%v prints a tombstone as an empty value. In JSON, a tombstone has a null value and no
value_base64.

--group commits whatever a pipe has taken, even if the program behind the pipe never
processes it, as with "| head". To take a number of records, use --num.`

func consume(o *options) *cobra.Command {
	cons := &consumer{options: o, offsets: offsetRange{stop: math.MaxInt64}, format: `%v\n`}
	c := &cobra.Command{
		Use: "consume TOPIC...", Short: "Print the records of topics", Args: requireNames("topic"),
		Long: "Print the records of topics, and wait for more until Ctrl-C, --num or :end stops it.\n\n" + offsetHelp + "\n\n" + formatHelp + "\n" + outputHelp,
		Example: "  kafka-gateway consume orders -o :end\n" +
			"  kafka-gateway consume orders -o -10 --json\n" +
			"  kafka-gateway consume orders -o @-2h:@-1h\n" +
			"  kafka-gateway consume orders --group billing -n 100",
		// The error is reworded for the user, and its control characters are escaped.
		RunE: func(c *cobra.Command, topics []string) error { return escaped(o.explainError(c, cons.run(c, topics))) },
	}
	f := c.Flags()
	f.VarP(&cons.offsets, "offset", "o", "where to start and stop (default: start); in a group, committed offsets take precedence")
	f.Int64VarP(&cons.limit, "num", "n", 0, "stop after this many records")
	f.StringVarP(&cons.group, "group", "g", "", "join this consumer group, and commit the offsets of printed records")
	f.Int32SliceVarP(&cons.partitions, "partitions", "p", nil, "partitions to read (default: all)")
	f.VarP(command.Value(&cons.format, "string", parseFormat), "format", "f", "output format; --json is short for --format json")
	f.BoolVar(&cons.readCommitted, "read-committed", false, "skip the records of aborted and open transactions")
	cons.registry.addFlags(f, "`URL` of a schema registry, or builtin; Avro, Protobuf and JSON Schema records are printed as JSON")
	o.addRegex(c)
	c.MarkFlagsMutuallyExclusive("group", "partitions")
	return c
}

func (cons *consumer) run(c *cobra.Command, topics []string) error {
	cons.runningCommand = c
	switch {
	case cons.limit < 0:
		return UsageError{errors.New("--num must not be negative")}
	case cons.group != "" && cons.offsets.toEnd:
		return UsageError{errors.New("--offset with an end does not work in a group; use --num")}
	case cons.json && c.Flags().Changed("format") && cons.format != formatJSON:
		return UsageError{errors.New("--json and --format exclude each other")}
	case cons.json:
		cons.format = formatJSON
	}
	out, toTerminal := bufio.NewWriter(c.OutOrStdout()), terminal.Is(c.OutOrStdout())
	write, err := recordWriter(out, cons.format, toTerminal)
	if err != nil {
		return UsageError{fmt.Errorf("--format: %w", err)}
	}
	registry, closeRegistry, err := cons.registry.open(c.Context(), cons.options)
	if err != nil {
		return err
	}
	defer closeRegistry()
	// By default, a closed pipe kills the process before it can commit and leave its group.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	// unread holds the offsets that remain to be read, or nil if --offset gives no end.
	admin, unread, err := cons.start(c.Context(), topics)
	if err != nil {
		return err
	}
	defer admin.kgoClient.CloseAllowingRebalance()
	notes := c.ErrOrStderr()
	if times := cons.offsets.describeTimes(); times != "" {
		fmt.Fprintln(notes, "kafka-gateway: note: reading", times)
	}
	status := notes
	if toTerminal { // records on a terminal make a progress line unnecessary
		status = io.Discard
	}
	progress := terminal.StartProgress(status, "consuming")
	defer progress.Stop()
	// progress.Above wraps a writer so that its output does not garble the progress line.
	decoder := newSchemaDecoder(registry, cons.format, progress.Above(notes))
	err = cons.poll(c.Context(), admin, unread, progress.Above(notes), func(records []*kgo.Record) error {
		for _, r := range records {
			if err := write(decoder.decode(c.Context(), r)); err != nil {
				return err
			}
		}
		progress.Records.Add(int64(len(records)))
		return out.Flush()
	})
	if c.Context().Err() != nil || oserr.Is(err, syscall.EPIPE) { // Ctrl-C and "| head" are normal ways to stop
		err = nil
	}
	err = errors.Join(err, decoder.err())
	if cons.group == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), cons.timeout)
	defer cancel()
	return errors.Join(err, admin.kgoClient.CommitMarkedOffsets(ctx))
}

// start returns a client that is consuming the topics. If --offset gives an end, it also returns
// the offsets that remain to be read in each partition; otherwise that result is nil.
func (cons *consumer) start(ctx context.Context, topics []string) (adminClient, unreadRanges, error) {
	opts := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchIsolationLevel(cons.isolation()), kgo.ConsumeStartOffset(cons.offsets.offset()), kgo.WithHooks(&cons.outages)}
	if cons.offsets.absolute { // otherwise an offset past the end would read from the start
		opts = append(opts, kgo.ConsumeResetOffset(cons.offsets.offset()))
	}
	if cons.group != "" {
		opts = append(opts, kgo.ConsumerGroup(cons.group), kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll())
	}
	opts = append(opts, kgo.FetchMaxBytes(fetchBytesFor(cons.limit)))
	cons.wrapConn = cons.downloads.Watch
	admin, err := cons.connect(ctx, opts...)
	if err != nil {
		return admin, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, cons.timeout)
	defer cancel()
	unread, err := cons.assign(ctx, admin, topics)
	if err != nil {
		admin.Close()
	}
	return admin, unread, err
}

// fetchBytesFor returns the size limit of a fetch for a value of --num. The client decompresses a whole response at
// once, which can take hundreds of MiB, so a few records get a small fetch. Many records get a large one, because each
// fetch costs a round trip.
func fetchBytesFor(recordCount int64) int32 {
	const smallest, largest, perRecord = 1 << 20, 50 << 20, 4 << 10
	if recordCount <= 0 || recordCount > largest/perRecord {
		return largest
	}
	return max(smallest, int32(recordCount)*perRecord)
}

func (cons *consumer) isolation() kgo.IsolationLevel {
	if cons.readCommitted {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

// assign makes the client consume the topics. If --offset gives an end or --partitions is set, it
// looks up the start offsets and assigns each partition directly. It returns the offsets that
// remain to be read, or nil if there is no end.
func (cons *consumer) assign(ctx context.Context, admin adminClient, topics []string) (unreadRanges, error) {
	topics, err := cons.topicNames(ctx, admin, topics)
	if err != nil {
		return nil, err
	}
	found, err := existingTopics(ctx, admin, topics...)
	if err != nil {
		return nil, err
	}
	cons.damage = newDamageFinder(found)
	if !cons.offsets.toEnd && len(cons.partitions) == 0 {
		admin.kgoClient.AddConsumeTopics(topics...)
		return nil, nil
	}
	unread, err := cons.resolveRanges(ctx, admin, found)
	if err != nil {
		return nil, err
	}
	offsets := map[string]map[int32]kgo.Offset{}
	for at, r := range unread {
		if offsets[at.topic] == nil {
			offsets[at.topic] = map[int32]kgo.Offset{}
		}
		offsets[at.topic][at.partition] = kgo.NewOffset().At(r.next)
	}
	admin.kgoClient.AddConsumePartitions(offsets)
	if !cons.offsets.toEnd {
		return nil, nil
	}
	return unread, nil
}

// pollTimeout is how long one poll waits for records. If none arrive and --offset gives an end,
// the consumer then checks whether any are left.
const pollTimeout = 500 * time.Millisecond

// poll passes records to show until --num or the end of every partition in unread is reached. A
// record's offset is marked for commit only after the record has been shown. Warnings go to notes.
func (cons *consumer) poll(ctx context.Context, admin adminClient, unread unreadRanges, notes io.Writer, show func([]*kgo.Record) error) error {
	var shown int64
	for ctx.Err() == nil && (unread == nil || len(unread) > 0) && (cons.limit == 0 || shown < cons.limit) {
		pollCtx, cancel := context.WithTimeout(ctx, pollTimeout)
		fetches := admin.kgoClient.PollFetches(pollCtx)
		cancel()
		cons.outages.report(notes)
		cons.damage.observe(fetches)
		var toShow, consumed []*kgo.Record
		for r := range fetches.RecordsAll() {
			if cons.limit > 0 && shown == cons.limit {
				break
			}
			consumed = append(consumed, r)
			// take advances the partition's position, and reports whether r is within --offset.
			if unread.take(admin.kgoClient, r) && !r.Attrs.IsControl() {
				toShow = append(toShow, r)
				shown++
			}
		}
		if err := show(toShow); err != nil {
			return err
		}
		admin.kgoClient.MarkCommitRecords(consumed...)
		admin.kgoClient.AllowRebalance()
		if err := firstFatalError(fetches, notes); err != nil {
			return err
		}
		// The last offsets of a range may hold no records, for example after compaction. Looking
		// for such a gap during a download would only fetch the same records twice.
		if len(consumed) == 0 && cons.downloads.IdleTime() > 2*pollTimeout {
			if err := cons.whenIdle(ctx, admin, unread, notes); err != nil {
				return err
			}
		}
	}
	return nil
}

// whenIdle finds out whether the consumer is waiting for records that will not come.
func (cons *consumer) whenIdle(ctx context.Context, admin adminClient, unread unreadRanges, notes io.Writer) error {
	if unread == nil {
		return cons.damage.check(ctx, cons, admin, notes)
	}
	return cons.skipGaps(ctx, admin, unread)
}

// firstFatalError returns the first error of a poll from which the client does not recover. It prints
// the others.
func firstFatalError(fetches kgo.Fetches, notes io.Writer) error {
	for _, f := range fetches.Errors() {
		switch {
		case errors.Is(f.Err, context.DeadlineExceeded), errors.Is(f.Err, context.Canceled):
		case errors.As(f.Err, new(*kgo.ErrDataLoss)), errors.As(f.Err, new(*kgo.ErrGroupSession)) && !denied(f.Err):
			fmt.Fprintln(notes, "kafka-gateway: warning:", printableMessage(f.Err.Error()))
		case f.Topic == "":
			return f.Err
		default:
			return fmt.Errorf("%s/%d: %w", f.Topic, f.Partition, simplifyError(f.Err))
		}
	}
	return nil
}
