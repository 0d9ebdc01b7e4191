package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// offsets returns the "offsets" command, which only holds subcommands.
func offsets(o *options) *cobra.Command {
	return family("offsets", "Show topic offsets", offsetsList(o))
}

// offsetRow is an offset of a partition.
type offsetRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Offset    int64  `json:"offset"`    // −1: there is none
	Timestamp int64  `json:"timestamp"` // ms since the epoch; −1: not a lookup by timestamp
}

type offsetRows []offsetRow

func (rows offsetRows) table(t *table) {
	t.row("TOPIC", "PARTITION", "OFFSET", "TIMESTAMP")
	for _, r := range rows {
		t.row(r.Topic, r.Partition, formatNumber(r.Offset), formatNumber(r.Timestamp))
	}
}

// position is the value of the --at flag. It is either a word for one of Kafka's special
// timestamps, such as "earliest", or a time.
type position struct {
	word string
	timeFlag
}

// Set implements pflag.Value.
func (p *position) Set(text string) error {
	word, err := parse.Enum(text, "earliest", "latest", "max-timestamp")
	*p = position{word: word}
	if err == nil {
		return nil
	}
	return p.timeFlag.Set(text)
}

func (p *position) String() string { return cmp.Or(p.word, p.timeFlag.String()) }

func offsetsList(o *options) *cobra.Command {
	at := position{word: "latest"}
	c := &cobra.Command{Use: "list [TOPIC...]", Short: "List one offset per partition for the given topics, or for all topics", Args: cobra.ArbitraryArgs,
		Example: "  kafka-gateway offsets list orders --at earliest\n  kafka-gateway offsets list orders --at 2026-01-31T12:00:00Z",
		RunE: o.runWithAdmin(o.withSelectedTopics(offsetRows{}, func(ctx context.Context, admin adminClient, args []string) (result, error) {
			found, err := existingTopics(ctx, admin, args...)
			if err != nil {
				return nil, err
			}
			if len(found) == 0 {
				return offsetRows{}, nil
			}
			listed, err := at.list(ctx, admin, found.Names())
			if err != nil {
				return nil, err
			}
			rows, failures := offsetRows{}, error(nil)
			listed.Each(func(l kadm.ListedOffset) {
				if l.Err != nil {
					failures = errors.Join(failures, fmt.Errorf("%s/%d: %w", l.Topic, l.Partition, simplifyError(l.Err)))
					return
				}
				rows = append(rows, offsetRow{l.Topic, l.Partition, l.Offset, l.Timestamp})
			})
			slices.SortFunc(rows, func(a, b offsetRow) int {
				return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
			})
			return at.withTimeNote(rows), failures
		}))}
	o.addRegex(c)
	c.Flags().Var(&at, "at", "offset to list: earliest, latest, max-timestamp, or a time ("+timeForms+")")
	return c
}

// list returns the offset at the position for each partition of the topics.
func (p *position) list(ctx context.Context, admin adminClient, topics []string) (kadm.ListedOffsets, error) {
	switch p.word {
	case "earliest":
		return admin.ListStartOffsets(ctx, topics...)
	case "latest":
		return admin.ListEndOffsets(ctx, topics...)
	case "max-timestamp":
		listed, err := admin.ListMaxTimestampOffsets(ctx, topics...)
		return listed, addNamesIfDenied(err, topics...)
	}
	return admin.ListOffsetsAfterMilli(ctx, p.UnixMilli(), topics...)
}

// existingTopics returns the named topics, or all topics if names is empty. A missing topic is an
// error.
func existingTopics(ctx context.Context, admin adminClient, names ...string) (kadm.TopicDetails, error) {
	list := admin.ListTopics // omits internal topics
	if len(names) > 0 {
		list = admin.ListTopicsWithInternal
	}
	found, err := list(ctx, names...)
	for _, topic := range found.Sorted() {
		if topic.Err != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", topic.Topic, simplifyError(topic.Err)))
		}
	}
	return found, err
}
