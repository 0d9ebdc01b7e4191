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
	"github.com/iggykafka/gateway/internal/feature/migrate"
	"github.com/iggykafka/gateway/internal/util/smallfile"
)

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
				return escaped(UsageError{err})
			}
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

const maxOffsetsInput = 16 << 20

// sourceOffset matches the lines of kafka-get-offsets, and a partition as this program names it.
var sourceOffset = regexp.MustCompile(`^([^:/]+)[:/]([0-9]+)[:=]([0-9]+)$`)

// parseSourceOffsets reads a list of TOPIC:PARTITION:OFFSET, or Spark's JSON.
func parseSourceOffsets(text string) (offsets []migrate.Translation, spark bool, err error) {
	if spark = strings.HasPrefix(strings.TrimSpace(text), "{"); spark {
		offsets, err = parseSparkOffsets(text)
		text = ""
	}
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		parts := append(sourceOffset.FindStringSubmatch(word), "", "", "", "")
		partition, badPartition := strconv.ParseInt(parts[2], 10, 32)
		offset, badOffset := strconv.ParseInt(parts[3], 10, 64)
		if badPartition != nil || badOffset != nil {
			return nil, false, fmt.Errorf("%q is not TOPIC:PARTITION:OFFSET, as in orders:0:1500", word)
		}
		offsets = append(offsets, migrate.Translation{Topic: parts[1], Partition: int32(partition), Source: offset})
	}
	if err == nil && len(offsets) == 0 {
		err = errors.New("migrate translate needs offsets, as in orders:0:1500")
	}
	return offsets, spark, err
}

func parseSparkOffsets(text string) (offsets []migrate.Translation, err error) {
	var topics map[string]map[int32]*int64
	malformed := errors.New(`the JSON must map topics to partitions to offsets, as in {"orders":{"0":1500}}`)
	if json.Unmarshal([]byte(text), &topics) != nil {
		return nil, malformed
	}
	for topic, partitions := range topics {
		for partition, offset := range partitions {
			if offset == nil || *offset < -2 {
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

type translations []migrate.Translation

func (all translations) table(t *table) {
	t.row("TOPIC", "PARTITION", "SOURCE", "TARGET")
	for _, o := range all {
		t.row(o.Topic, o.Partition, o.Source, o.Target)
	}
}

// sparkOffsets is a value of Spark's option startingOffsets.
type sparkOffsets map[string]map[int32]int64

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

func (s sparkOffsets) table(t *table) {
	line, _ := json.Marshal(s) // maps of numbers always encode
	t.row(string(line))
}
