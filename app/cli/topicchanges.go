package cli

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// parseSetFlags parses the NAME=VALUE arguments of --set into configs.
func parseSetFlags(set []string) (map[string]*string, error) {
	configs := map[string]*string{}
	for _, entry := range set {
		name, value, found := strings.Cut(entry, "=")
		if !found || name == "" {
			return nil, UsageError{fmt.Errorf("--set %q: write NAME=VALUE", entry)}
		}
		value, err := parse.KafkaConfig(name, value)
		if err != nil {
			return nil, fmt.Errorf("--set %s: %w", name, err)
		}
		configs[name] = &value
	}
	return configs, nil
}

func topicsCreate(o *options) *cobra.Command {
	var (
		partitions int32
		replicas   int16
		set        []string
		dryRun     bool
	)
	c := &cobra.Command{Use: "create TOPIC...", Short: "Create topics", Args: requireNames("topic"),
		Example: "  kafka-gateway topics create orders --partitions 6 --set retention.ms=30d\n" +
			"  kafka-gateway topics create customers --set cleanup.policy=compact --if-not-exists",
		RunE: o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
			configs, err := parseSetFlags(set)
			if err != nil {
				return nil, err
			}
			create, successText := admin.CreateTopics, "created"
			if dryRun {
				create, successText = admin.ValidateCreateTopics, "could be created"
			}
			created, err := create(ctx, partitions, replicas, configs, args...)
			if err != nil {
				return nil, err
			}
			var report changeReport
			for _, topic := range created.Sorted() {
				report.add(topic.Topic, successText, withMessage(topic.Err, topic.ErrMessage))
			}
			return report.resultAndErrors()
		})}
	c.Flags().Int32VarP(&partitions, "partitions", "p", -1, "number of partitions; -1 uses the cluster's default")
	c.Flags().Int16VarP(&replicas, "replicas", "r", -1, "replication factor; -1 uses the cluster's default")
	c.Flags().StringArrayVar(&set, "set", nil, "topic config to set, as NAME=VALUE; may be repeated")
	c.Flags().BoolVar(&dryRun, "dry-run", false, "validate the request without creating topics")
	return c
}

const rewriteWarning = topicconfig.Rewrite + " cannot be turned off again, and native Iggy consumers of the topic " +
	"will lack the keys that have not been written lately; Kafka clients keep them"

func topicsAlter(o *options) *cobra.Command {
	var (
		partitions int32
		set, unset []string
	)
	c := &cobra.Command{Use: "alter TOPIC...", Short: "Change topic configs or add partitions", Args: requireNames("topic"),
		Example: "  kafka-gateway topics alter orders --set max.message.bytes=8MiB --unset compression.type\n" +
			"  kafka-gateway topics alter orders --partitions 12",
		SuggestFor: []string{"alter-config", "add-partitions"}}
	alter := func(ctx context.Context, admin adminClient, args []string, dryRun bool) (result, error) {
		values, err := parseSetFlags(set)
		if err != nil {
			return nil, err
		}
		if len(values)+len(unset) == 0 && !c.Flags().Changed("partitions") {
			return nil, UsageError{errors.New("topics alter needs --set, --unset or --partitions")}
		}
		if value := values[topicconfig.Rewrite]; value != nil && topicconfig.Rewrites(map[string]string{topicconfig.Rewrite: *value}) {
			printWarning(c.ErrOrStderr(), rewriteWarning)
		}
		var changes []kadm.AlterConfig
		for _, name := range slices.Sorted(maps.Keys(values)) {
			changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: values[name]})
		}
		for _, name := range unset {
			changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: name})
		}
		setConfigs, addPartitions, changedText, verb := admin.AlterTopicConfigs, admin.UpdatePartitions, "configs changed", "has"
		if dryRun {
			setConfigs, addPartitions, changedText, verb = admin.ValidateAlterTopicConfigs, admin.ValidateUpdatePartitions, "configs would be changed", "would have"
		}
		var report changeReport
		if len(changes) > 0 {
			responses, err := setConfigs(ctx, changes, args...)
			if err != nil {
				return nil, addNamesIfDenied(err, args...)
			}
			for _, response := range responses {
				report.add(response.Name, changedText, withMessage(response.Err, response.ErrMessage))
			}
		}
		if c.Flags().Changed("partitions") {
			responses, err := addPartitions(ctx, int(partitions), args...)
			if err != nil {
				return nil, addNamesIfDenied(err, args...)
			}
			for _, response := range responses.Sorted() {
				report.add(response.Topic, fmt.Sprintf("%s %d partitions", verb, partitions), withMessage(response.Err, response.ErrMessage))
			}
		}
		return report.resultAndErrors()
	}
	o.setUpTopicChange(c, alter) // makes c run alter, and adds --regex, --dry-run and --execute
	c.Flags().Int32VarP(&partitions, "partitions", "p", 0, "new total number of partitions")
	c.Flags().StringArrayVar(&set, "set", nil, "topic config to set, as NAME=VALUE; may be repeated")
	c.Flags().StringArrayVar(&unset, "unset", nil, "topic config to reset to its default; may be repeated")
	return c
}

func topicsDelete(o *options) *cobra.Command {
	c := &cobra.Command{Use: "delete TOPIC...", Short: "Delete topics with their records and committed offsets", Args: requireNames("topic"),
		Example: "  kafka-gateway topics delete orders --if-exists\n  kafka-gateway topics delete --regex 'test-.*' --execute"}
	o.setUpTopicChange(c, func(ctx context.Context, admin adminClient, args []string, dryRun bool) (result, error) {
		if dryRun {
			return planTopicDeletion(ctx, admin, args)
		}
		responses, err := admin.DeleteTopics(ctx, args...)
		if err != nil {
			return nil, err
		}
		var report changeReport
		for _, response := range responses.Sorted() {
			report.add(response.Topic, "deleted", withMessage(response.Err, response.ErrMessage))
		}
		return report.resultAndErrors()
	})
	return c
}

func topicsTrim(o *options) *cobra.Command {
	var (
		partitions []int32
		before     int64
		dryRun     bool
	)
	c := &cobra.Command{Use: "trim TOPIC --before OFFSET", Short: "Delete the records before an offset", Args: requireOneName("topic"),
		Example:    "  kafka-gateway topics trim orders --partitions 0 --before 1000\n  kafka-gateway topics trim orders --before -1",
		SuggestFor: []string{"trim-prefix", "delete-records", "empty", "purge"}}
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		if !c.Flags().Changed("before") {
			return nil, UsageError{errors.New("topics trim needs --before")}
		}
		if len(partitions) == 0 {
			found, err := existingTopics(ctx, admin, args...)
			if err != nil {
				return nil, err
			}
			partitions = found[args[0]].Partitions.Numbers()
		}
		if dryRun {
			return planTrim(ctx, admin, args[0], partitions, before)
		}
		trim := kadm.Offsets{}
		for _, p := range partitions {
			trim.AddOffset(args[0], p, before, -1) // -1: no leader epoch
		}
		responses, err := admin.DeleteRecords(ctx, trim)
		if err != nil {
			return nil, addNamesIfDenied(err, trim.TopicsSet().Topics()...)
		}
		var ends kadm.ListedOffsets
		if responses.Error() != nil {
			ends, _ = admin.ListEndOffsets(ctx, args...) // only used in error messages
		}
		var report changeReport
		for _, response := range responses.Sorted() {
			end, _ := ends.Lookup(response.Topic, response.Partition)
			report.add(fmt.Sprintf("%s/%d", response.Topic, response.Partition), fmt.Sprintf("starts at offset %d", response.LowWatermark), explainTrimError(response.Err, end))
		}
		return report.resultAndErrors()
	})
	c.Flags().Int32SliceVarP(&partitions, "partitions", "p", nil, "partitions to trim (default: all)")
	c.Flags().Int64Var(&before, "before", 0, "first offset to keep; -1 deletes all records")
	addDryRun(c, &dryRun)
	return c
}

// explainTrimError adds the reason why a partition was not trimmed, if the error code alone is
// unclear. end is the partition's end offset, or the zero value if that is unknown.
func explainTrimError(err error, end kadm.ListedOffset) error {
	switch {
	case errors.Is(err, kerr.PolicyViolation):
		return withMessage(err, "a mirror or a topic that is only compacted keeps its records; to trim the latter, "+
			"set cleanup.policy=compact,delete together with retention.ms=-1 and retention.bytes=-1, "+
			"or retention deletes its old keys; restore the policy afterwards")
	case errors.Is(err, kerr.OffsetOutOfRange) && end.Topic != "" && end.Err == nil:
		return withMessage(err, fmt.Sprintf("not trimmed, since it ends at offset %d; -p names the partitions to trim, --before -1 is the end of each", end.Offset))
	}
	return err
}
