package cli

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/dustin/go-humanize"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/topicconfig"
)

// topics returns the "topics" command, which only holds subcommands.
func topics(o *options) *cobra.Command {
	return family("topics", "List, describe, create, alter, move, delete and trim topics",
		topicsList(o), topicsDescribe(o), topicsCreate(o), topicsAlter(o), topicsDelete(o), topicsTrim(o), topicsMove(o), topicsAcceptLoss(o))
}

// topicRow is a topic in a list.
type topicRow struct {
	Topic      string `json:"topic"`
	Partitions int    `json:"partitions"`
	Replicas   int    `json:"replicas"`
	Records    int64  `json:"records"` // end − start, over all partitions; −1 unknown
	Bytes      int64  `json:"bytes"`   // on the disks of all brokers; −1 unknown
	Lag        int64  `json:"lag"`     // of the listed group that is furthest behind; −1 unknown, or no such group
}

type topicRows []topicRow

func (rows topicRows) table(t *table) {
	t.row("TOPIC", "PARTITIONS", "REPLICAS", "RECORDS", "SIZE", "LAG")
	for _, r := range rows {
		t.row(r.Topic, r.Partitions, r.Replicas, formatNumber(r.Records), formatSize(r.Bytes), formatNumber(r.Lag))
	}
}

// formatNumber formats a number, or "-" if it is negative, which means unknown.
func formatNumber(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

// formatSize formats a number of bytes with a unit, or "-" if it is negative.
func formatSize(n int64) string {
	if n < 0 {
		return "-"
	}
	return humanize.IBytes(uint64(n))
}

// columnsHelp explains the columns RECORDS and SIZE. RECORDS is computed from offsets, because no
// Kafka request returns the number of records.
const columnsHelp = "RECORDS counts offsets, so it includes records that compaction has removed.\n" +
	"SIZE requires DESCRIBE permission on the cluster and shows \"-\" without it."

func topicsList(o *options) *cobra.Command {
	internal := false
	c := &cobra.Command{Use: "list [--regex PATTERN...]", Short: "List topics", Long: "List all topics, or those that match a pattern.\n\n" + columnsHelp +
		"\nLAG is that of the group that is furthest behind, among those that groups list shows.",
		Args: func(c *cobra.Command, args []string) error {
			if o.regex {
				return nil
			}
			return none(c, args) // rejects any argument
		},
		Example: "  kafka-gateway topics list\n  kafka-gateway topics list --regex 'orders-.*' --json",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, patterns []string) (result, error) {
			list := admin.ListTopics
			if internal {
				list = admin.ListTopicsWithInternal
			}
			found, err := list(ctx)
			if err != nil {
				return nil, err
			}
			if len(patterns) > 0 {
				matched, _, err := matchNames(patterns, found.Names())
				if err != nil {
					return nil, err
				}
				maps.DeleteFunc(found, func(name string, _ kadm.TopicDetail) bool {
					_, ok := slices.BinarySearch(matched, name)
					return !ok
				})
			}
			if len(found) == 0 {
				return topicRows{}, nil
			}
			return summarize(ctx, admin, found)
		})}
	c.Flags().BoolVar(&internal, "internal", false, "include internal topics")
	o.addRegex(c)
	return c
}

// summarize returns a row for each topic, with its number of records, its size and its lag.
func summarize(ctx context.Context, admin adminClient, found kadm.TopicDetails) (result, error) {
	starts, ends, err := offsetBounds(ctx, admin, found.Names())
	if err != nil {
		return nil, err
	}
	sizes := diskSizes(ctx, admin, found)
	lags := lagsForList(ctx, admin, func(ctx context.Context) ([]string, error) {
		listed, err := admin.ListGroups(ctx)
		return listed.Groups(), err
	})
	rows := topicRows{}
	for _, topic := range found.Sorted() {
		row := topicRow{Topic: topic.Topic, Partitions: len(topic.Partitions), Bytes: -1, Lag: lagIn(lags.topics, topic.Topic)}
		for _, p := range topic.Partitions {
			row.Replicas = max(row.Replicas, len(p.Replicas))
			start, startErr := offsetIn(starts, topic.Topic, p.Partition)
			end, endErr := offsetIn(ends, topic.Topic, p.Partition)
			if startErr != nil || endErr != nil || row.Records < 0 {
				row.Records = -1
				continue
			}
			row.Records += end - start
		}
		for _, bytes := range sizes[topic.Topic] {
			row.Bytes = max(row.Bytes, 0) + bytes
		}
		rows = append(rows, row)
	}
	return lags.noted(rows), nil
}

// offsetBounds returns the start and end offsets of all partitions of the topics.
func offsetBounds(ctx context.Context, admin adminClient, topics []string) (starts, ends kadm.ListedOffsets, err error) {
	if starts, err = admin.ListStartOffsets(ctx, topics...); err != nil {
		return nil, nil, err
	}
	ends, err = admin.ListEndOffsets(ctx, topics...)
	return starts, ends, err
}

// diskSizes returns the size on disk of each partition. Sizes are optional, so it returns an empty
// map if the request fails.
func diskSizes(ctx context.Context, admin adminClient, found kadm.TopicDetails) map[string]map[int32]int64 {
	sizes := map[string]map[int32]int64{}
	dirs, err := admin.DescribeAllLogDirs(ctx, found.TopicsSet())
	if err != nil {
		return sizes
	}
	dirs.Each(func(dir kadm.DescribedLogDir) {
		dir.Topics.Each(func(p kadm.DescribedLogDirPartition) {
			if sizes[p.Topic] == nil {
				sizes[p.Topic] = map[int32]int64{}
			}
			sizes[p.Topic][p.Partition] += p.Size
		})
	})
	return sizes
}

// topicDetails is the detailed description of a topic.
type topicDetails struct {
	Topic      string            `json:"topic"`
	ID         string            `json:"id"` // in base64, as Kafka's tools print it
	Partitions []partitionRow    `json:"partitions"`
	Configs    map[string]string `json:"configs"` // the topic's overrides; null: the caller may not describe its configs
}

type partitionRow struct {
	Partition int32   `json:"partition"`
	Leader    int32   `json:"leader"`
	Replicas  []int32 `json:"replicas"`
	Start     int64   `json:"start"`
	End       int64   `json:"end"`
	Bytes     int64   `json:"bytes"`
}

type topicDetailsList []topicDetails

func (all topicDetailsList) table(t *table) {
	for i, topic := range all {
		if i > 0 {
			t.gap()
		}
		t.row("topic", topic.Topic)
		t.row("id", topic.ID)
		if topic.Configs == nil {
			t.row("config", "")
		}
		for _, name := range slices.Sorted(maps.Keys(topic.Configs)) {
			t.row("config", name+"="+topic.Configs[name])
		}
		t.gap()
		t.row("PARTITION", "LEADER", "REPLICAS", "START", "END", "RECORDS", "SIZE")
		for _, p := range topic.Partitions {
			records := p.End - p.Start
			if min(p.Start, p.End) < 0 {
				records = -1
			}
			t.row(p.Partition, p.Leader, strings.Trim(fmt.Sprint(p.Replicas), "[]"), formatNumber(p.Start), formatNumber(p.End), formatNumber(records), formatSize(p.Bytes))
		}
	}
}

// withHiddenConfigs returns the topics whose configs the user is not authorized to describe. The
// command prints a note about them instead of failing.
func (all topicDetailsList) withHiddenConfigs() (topics []string) {
	for _, topic := range all {
		if topic.Configs == nil {
			topics = append(topics, topic.Topic)
		}
	}
	return topics
}

func topicsDescribe(o *options) *cobra.Command {
	c := &cobra.Command{Use: "describe TOPIC...", Short: "Show the partitions, offsets, sizes and configs of topics",
		Long: "Show the partitions, offsets, sizes and configs of topics.\n\n" + columnsHelp, Args: requireNames("topic"),
		Example:    "  kafka-gateway topics describe orders payments",
		SuggestFor: []string{"describe-storage"},
		RunE: o.runWithAdmin(o.withSelectedTopics(topicDetailsList{}, func(ctx context.Context, admin adminClient, args []string) (result, error) {
			found, err := admin.ListTopicsWithInternal(ctx, args...)
			if err != nil {
				return nil, err
			}
			var topicErrs error
			for _, topic := range found.Sorted() {
				if topic.Err == nil {
					continue
				}
				delete(found, topic.Topic)
				if o.existenceFlags.resultInsteadOf(topic.Err) == "" { // --if-exists does not excuse the error
					topicErrs = errors.Join(topicErrs, fmt.Errorf("%s: %w", topic.Topic, simplifyError(topic.Err)))
				}
			}
			switch {
			case len(found) == 0 && topicErrs != nil:
				return nil, topicErrs
			case len(found) == 0:
				return topicDetailsList{}, nil
			}
			details, err := describeTopics(ctx, admin, found)
			return details, errors.Join(topicErrs, err)
		}))}
	o.addRegex(c)
	return c
}

func describeTopics(ctx context.Context, admin adminClient, found kadm.TopicDetails) (result, error) {
	starts, ends, err := offsetBounds(ctx, admin, found.Names())
	if err != nil {
		return nil, err
	}
	configs, err := admin.DescribeTopicConfigs(ctx, found.Names()...)
	if err != nil {
		return nil, err
	}
	sizes := diskSizes(ctx, admin, found)
	all, failures := topicDetailsList{}, error(nil)
	for _, topic := range found.Sorted() {
		details := topicDetails{Topic: topic.Topic, ID: base64.RawURLEncoding.EncodeToString(topic.ID[:]), Configs: map[string]string{}}
		for _, p := range topic.Partitions.Sorted() {
			row := partitionRow{Partition: p.Partition, Leader: p.Leader, Replicas: p.Replicas, Bytes: -1}
			var startErr, endErr error
			row.Start, startErr = offsetIn(starts, topic.Topic, p.Partition)
			row.End, endErr = offsetIn(ends, topic.Topic, p.Partition)
			failures = errors.Join(failures, cmp.Or(startErr, endErr))
			if bytes, ok := sizes[topic.Topic][p.Partition]; ok {
				row.Bytes = bytes
			}
			details.Partitions = append(details.Partitions, row)
		}
		switch topicConfigs, err := configs.On(topic.Topic, nil); {
		case err == nil && denied(topicConfigs.Err):
			details.Configs = nil
		case err != nil || topicConfigs.Err != nil:
			failures = errors.Join(failures, fmt.Errorf("configs of %s: %w", topic.Topic, cmp.Or(err, withMessage(topicConfigs.Err, topicConfigs.ErrMessage))))
		default:
			for _, config := range topicConfigs.Configs {
				if config.Source == kmsg.ConfigSourceDynamicTopicConfig || topicconfig.IggyOnly(config.Key) {
					details.Configs[config.Key] = config.MaybeValue()
				}
			}
		}
		all = append(all, details)
	}
	return all, failures
}
