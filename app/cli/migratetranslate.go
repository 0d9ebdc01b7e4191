package cli

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"github.com/iggykafka/gateway/app/internal/terminal"
	"github.com/iggykafka/gateway/internal/replication/migrate"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// migrateTranslate returns the "migrate translate" command. A migration copies records from a
// source cluster to a target cluster, where they may get different offsets. It stores the
// offset mapping on the target. This command looks up the target offsets for applications, such as
// Spark jobs, that store offsets themselves instead of committing them to Kafka.
func migrateTranslate(o *migrateOptions) *cobra.Command {
	return &cobra.Command{
		Use: "translate [TOPIC:PARTITION:OFFSET... | JSON]", Short: "Map source offsets to target offsets",
		Long: "Map offsets of the source to the target, for applications that store their own. An offset\n" +
			"is that of the next record to read. Without arguments, the offsets come from standard\n" +
			"input. Spark's JSON form is printed in the same form. This needs only --to.",
		Example: "  kafka-gateway migrate translate --to gateway:9092 orders:0:1500 orders:1:1730\n" +
			`  kafka-gateway migrate translate --to gateway:9092 '{"orders":{"0":1500,"1":1730}}'`,
		RunE: func(c *cobra.Command, args []string) error {
			text := strings.Join(args, " ")
			if text == "-" || text == "" && !terminal.Is(c.InOrStdin()) {
				input, err := io.ReadAll(io.LimitReader(c.InOrStdin(), maxOffsetsInput+1))
				if err != nil {
					return err
				}
				if len(input) > maxOffsetsInput {
					return errors.New("standard input is too long to be a list of offsets")
				}
				text = string(smallfile.Text(input))
			}
			offsets, spark, err := parseSourceOffsets(text)
			if err != nil {
				return escaped(UsageError{err}) // escapes control characters in the message
			}
			// o.do connects, shows the given text as the activity, runs the function and prints its result.
			return o.do(c, "reading the offset map", func(ctx context.Context, m *migrate.Migration, _ display) (result, error) {
				if err := m.Translate(ctx, offsets); err != nil {
					return nil, err
				}
				if spark {
					return newSparkOffsets(offsets), nil
				}
				return translations(offsets), nil
			})
		},
	}
}

// maxOffsetsInput is the maximum number of bytes that the command reads from standard input.
const maxOffsetsInput = 16 << 20

// sourceOffset matches one offset, and captures its topic, partition and offset. It accepts
// orders:0:1500, as Kafka's kafka-get-offsets tool prints it. It also accepts orders/0:1500,
// because this program prints partitions as orders/0, and "=" before the offset.
var sourceOffset = regexp.MustCompile(`^([^:/]+)[:/]([0-9]+)[:=]([0-9]+)$`)

// parseSourceOffsets parses the offsets to translate. text is either a list of
// TOPIC:PARTITION:OFFSET, separated by white space or commas, or a JSON object in the format of
// [sparkOffsets]. spark reports that it was JSON, so that the output can use the same format.
func parseSourceOffsets(text string) (offsets []migrate.Translation, spark bool, err error) {
	if spark = strings.HasPrefix(strings.TrimSpace(text), "{"); spark {
		offsets, err = parseSparkOffsets(text)
		text = "" // skip the loop below
	}
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		// If word does not match, the padding leaves empty strings, which fail to parse below.
		parts := append(sourceOffset.FindStringSubmatch(word), "", "", "", "")
		partition, partitionErr := strconv.ParseInt(parts[2], 10, 32)
		offset, offsetErr := strconv.ParseInt(parts[3], 10, 64)
		if partitionErr != nil || offsetErr != nil {
			return nil, false, fmt.Errorf("%q is not TOPIC:PARTITION:OFFSET, as in orders:0:1500", word)
		}
		offsets = append(offsets, migrate.Translation{Topic: parts[1], Partition: int32(partition), Source: offset})
	}
	if err == nil && len(offsets) == 0 {
		err = errors.New("migrate translate needs offsets, as in orders:0:1500")
	}
	return offsets, spark, err
}

// parseSparkOffsets parses JSON in the format of [sparkOffsets], and returns the offsets sorted by
// topic and partition.
func parseSparkOffsets(text string) (offsets []migrate.Translation, err error) {
	var topics map[string]map[int32]*int64
	malformed := errors.New(`the JSON must map topics to partitions to offsets, as in {"orders":{"0":1500}}`)
	if json.Unmarshal([]byte(text), &topics) != nil {
		return nil, malformed
	}
	for topic, partitions := range topics {
		for partition, offset := range partitions {
			if offset == nil || *offset < -2 { // Spark uses -1 for "latest" and -2 for "earliest"
				return nil, malformed
			}
			offsets = append(offsets, migrate.Translation{Topic: topic, Partition: partition, Source: *offset})
		}
	}
	slices.SortFunc(offsets, func(a, b migrate.Translation) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	return offsets, nil
}

// translations is the command's default output: a table of source and target offsets.
type translations []migrate.Translation

func (all translations) table(t *table) {
	t.row("TOPIC", "PARTITION", "SOURCE", "TARGET")
	for _, o := range all {
		t.row(o.Topic, o.Partition, o.Source, o.Target)
	}
}

// sparkOffsets maps topics to partitions to offsets. As JSON, it is the format of the
// startingOffsets option of Apache Spark's Kafka source: {"orders":{"0":1500}}.
type sparkOffsets map[string]map[int32]int64

// newSparkOffsets returns the target offsets in Spark's format.
func newSparkOffsets(offsets []migrate.Translation) sparkOffsets {
	topics := sparkOffsets{}
	for _, o := range offsets {
		if topics[o.Topic] == nil {
			topics[o.Topic] = map[int32]int64{}
		}
		topics[o.Topic][o.Partition] = o.Target
	}
	return topics
}

// table prints the JSON as a single line, even without --json, so that it can be pasted into a
// Spark job.
func (s sparkOffsets) table(t *table) {
	line, _ := json.Marshal(s) // maps of numbers always encode
	t.row(string(line))
}
