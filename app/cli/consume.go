package cli

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"os/signal"
	"syscall"
	"time"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/app/internal/terminal"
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
	registry      registryFlags
}

func consume(o *options) *cobra.Command {
	k := &consumer{options: o, format: `%v\n`}
	c := &cobra.Command{
		Use: "consume TOPIC...", Short: "Print the records of topics", Args: requireNames("topic"),
		Long: "Print the records of topics, and wait for more until Ctrl-C, --num or :end stops it.\n\n" + offsetHelp + "\n\n" + formatHelp,
		Example: "  kafka-gateway consume orders -o :end\n" +
			"  kafka-gateway consume orders -o -10 --json\n" +
			"  kafka-gateway consume orders -o @-2h:@-1h\n" +
			"  kafka-gateway consume orders --group billing -n 100",
		// The function escaped escapes the control characters in an error's message.
		RunE: func(c *cobra.Command, topics []string) error { return escaped(o.explainError(c, k.run(c, topics))) },
	}
	f := c.Flags()
	f.VarP(&k.offsets, "offset", "o", "where to start and stop (default: start); in a group, committed offsets take precedence")
	f.Int64VarP(&k.limit, "num", "n", 0, "stop after this many records")
	f.StringVarP(&k.group, "group", "g", "", "join this consumer group, and commit the offsets of printed records")
	f.Int32SliceVarP(&k.partitions, "partitions", "p", nil, "partitions to read (default: all)")
	f.VarP(command.Value(&k.format, "string", parseFormat), "format", "f", "output format; --json is short for --format json")
	f.BoolVar(&k.readCommitted, "read-committed", false, "skip the records of aborted and open transactions")
	k.registry.addFlags(f, "`URL` of a schema registry; Avro, Protobuf and JSON Schema records are printed as JSON")
	o.addRegex(c)
	c.MarkFlagsMutuallyExclusive("group", "partitions")
	return c
}

func (k *consumer) run(c *cobra.Command, topics []string) error {
	k.runningCommand = c
	switch {
	case k.limit < 0:
		return UsageError{errors.New("--num must not be negative")}
	case k.group != "" && k.offsets.toEnd:
		return UsageError{errors.New("--offset with an end does not work in a group; use --num")}
	case k.json && c.Flags().Changed("format") && k.format != formatJSON:
		return UsageError{errors.New("--json and --format exclude each other")}
	case k.json:
		k.format = formatJSON
	}
	out, toTerminal := bufio.NewWriter(c.OutOrStdout()), terminal.Is(c.OutOrStdout())
	write, err := recordWriter(out, k.format, toTerminal)
	if err != nil {
		return UsageError{fmt.Errorf("--format: %w", err)}
	}
	registry, err := k.registry.open(k.timeout)
	if err != nil {
		return err
	} else if registry != nil {
		defer registry.Close()
	}
	// By default, a closed pipe kills the process before it can commit and leave its group.
	brokenPipe := make(chan os.Signal, 1)
	signal.Notify(brokenPipe, syscall.SIGPIPE)
	defer signal.Stop(brokenPipe)
	// unread holds the offsets that remain to be read, or nil if --offset gives no end.
	admin, unread, err := k.start(c.Context(), topics)
	if err != nil {
		return err
	}
	defer admin.kgoClient.CloseAllowingRebalance()
	notes := c.ErrOrStderr()
	if times := k.offsets.describeTimes(); times != "" {
		fmt.Fprintln(notes, "kafka-gateway: note: reading", times)
	}
	status := notes
	if toTerminal { // the records show the progress
		status = io.Discard
	}
	progress := terminal.StartProgress(status, "consuming")
	defer progress.Stop()
	// progress.Above wraps a writer so that its output does not garble the progress line.
	decoder := newSchemaDecoder(registry, k.format, progress.Above(notes))
	err = k.poll(c.Context(), admin, unread, progress.Above(notes), func(records []*kgo.Record) error {
		for _, r := range records {
			if err := write(decoder.decode(c.Context(), r)); err != nil {
				return err
			}
		}
		progress.Records.Add(int64(len(records)))
		return out.Flush()
	})
	if c.Context().Err() != nil || errors.Is(err, syscall.EPIPE) { // Ctrl-C and "| head" are normal ways to stop
		err = nil
	}
	if err = errors.Join(err, decoder.err()); k.group == "" {
		return err
	}
	ctx, cancel := context.WithTimeout(context.WithoutCancel(c.Context()), k.timeout)
	defer cancel()
	return errors.Join(err, admin.kgoClient.CommitMarkedOffsets(ctx))
}

// start returns a client that is consuming the topics. If --offset gives an end, it also returns
// the offsets that remain to be read in each partition; otherwise that result is nil.
func (k *consumer) start(ctx context.Context, topics []string) (adminClient, unreadRanges, error) {
	opts := []kgo.Opt{kgo.KeepControlRecords(), kgo.FetchIsolationLevel(k.isolation()), kgo.ConsumeStartOffset(k.offsets.offset()), kgo.WithHooks(&k.outages)}
	if k.offsets.absolute { // otherwise an offset past the end would read from the start
		opts = append(opts, kgo.ConsumeResetOffset(k.offsets.offset()))
	}
	if k.group != "" {
		opts = append(opts, kgo.ConsumerGroup(k.group), kgo.AutoCommitMarks(), kgo.BlockRebalanceOnPoll())
	}
	admin, err := k.connect(ctx, opts...)
	if err != nil {
		return admin, nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, k.timeout)
	defer cancel()
	unread, err := k.assign(ctx, admin, topics)
	if err != nil {
		admin.Close()
	}
	return admin, unread, err
}

func (k *consumer) isolation() kgo.IsolationLevel {
	if k.readCommitted {
		return kgo.ReadCommitted()
	}
	return kgo.ReadUncommitted()
}

// assign makes the client consume the topics. If --offset gives an end or --partitions is set, it
// looks up the start offsets and assigns each partition directly. It returns the offsets that
// remain to be read, or nil if there is no end.
func (k *consumer) assign(ctx context.Context, admin adminClient, topics []string) (unreadRanges, error) {
	topics, err := k.topicNames(ctx, admin, topics)
	if err != nil {
		return nil, err
	}
	found, err := existingTopics(ctx, admin, topics...)
	if err != nil {
		return nil, err
	}
	if !k.offsets.toEnd && len(k.partitions) == 0 {
		admin.kgoClient.AddConsumeTopics(topics...)
		return nil, nil
	}
	unread, err := k.resolveRanges(ctx, admin, found)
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
	if !k.offsets.toEnd {
		return nil, nil
	}
	return unread, nil
}

// pollTimeout is how long one poll waits for records. If none arrive and --offset gives an end,
// the consumer then checks whether any are left.
const pollTimeout = 500 * time.Millisecond

// poll passes records to show until --num or the end of every partition in unread is reached. A
// record's offset is marked for commit only after the record has been shown. Warnings go to notes.
func (k *consumer) poll(ctx context.Context, admin adminClient, unread unreadRanges, notes io.Writer, show func([]*kgo.Record) error) error {
	var shown int64
	for ctx.Err() == nil && (unread == nil || len(unread) > 0) && (k.limit == 0 || shown < k.limit) {
		pollCtx, cancel := context.WithTimeout(ctx, pollTimeout)
		fetches := admin.kgoClient.PollFetches(pollCtx)
		cancel()
		k.outages.report(notes)
		var toShow, consumed []*kgo.Record
		for r := range fetches.RecordsAll() {
			if k.limit > 0 && shown == k.limit {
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
		// The last offsets of a range may hold no records, for example after compaction.
		if len(consumed) == 0 && unread != nil {
			if err := k.skipGaps(ctx, admin, unread); err != nil {
				return err
			}
		}
	}
	return nil
}

// firstFatalError returns the first error of a poll from which the client does not recover. It prints
// the others.
func firstFatalError(fetches kgo.Fetches, notes io.Writer) error {
	for _, f := range fetches.Errors() {
		switch {
		case errors.Is(f.Err, context.DeadlineExceeded), errors.Is(f.Err, context.Canceled):
		case errors.As(f.Err, new(*kgo.ErrDataLoss)), errors.As(f.Err, new(*kgo.ErrGroupSession)) && !denied(f.Err):
			fmt.Fprintln(notes, "kafka-gateway: warning:", Printable(f.Err.Error()))
		case f.Topic == "":
			return f.Err
		default:
			return fmt.Errorf("%s/%d: %w", f.Topic, f.Partition, simplifyError(f.Err))
		}
	}
	return nil
}
