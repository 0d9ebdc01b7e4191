package cli

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// This file implements --dry-run for deleting topics, records and groups. Kafka's delete requests
// have no validate-only mode, so each plan function reads the current state and predicts the
// result. It cannot tell whether the user is allowed to delete.

func addDryRun(c *cobra.Command, dryRun *bool) {
	c.Flags().BoolVar(dryRun, "dry-run", false, "show what would be deleted, and change nothing")
}

func planTopicDeletion(ctx context.Context, admin adminClient, topics []string) (result, error) {
	found, err := admin.ListTopicsWithInternal(ctx, topics...)
	if err != nil {
		return nil, err
	}
	jobs, jobsErr := previewJobsOfTopics(ctx, admin, found.Names())
	var report changeReport
	for _, topic := range found.Sorted() {
		report.add(topic.Topic, "would be deleted, with "+english.Plural(len(topic.Partitions), "partition", "")+droppedJobsNote(jobs[topic.Topic]), topic.Err)
	}
	plan, err := report.resultAndErrors()
	if jobsErr != nil {
		plan = withWarning(plan, "some failed jobs of share groups may not be counted: "+jobsErr.Error())
	}
	return plan, err
}

// planTrim predicts the result of "topics trim", which deletes the records before an offset. If
// before is −1, it deletes all records.
func planTrim(ctx context.Context, admin adminClient, topic string, partitions []int32, before int64) (result, error) {
	starts, ends, err := offsetBounds(ctx, admin, []string{topic})
	if err != nil {
		return nil, err
	}
	deletable := allowsDeletion(ctx, admin, topic)
	var report changeReport
	for _, p := range partitions {
		start, _ := starts.Lookup(topic, p)
		end, exists := ends.Lookup(topic, p)
		newStart, err := max(before, start.Offset), cmp.Or(start.Err, end.Err)
		switch {
		case !exists:
			err = kerr.UnknownTopicOrPartition
		case !deletable:
			err = kerr.PolicyViolation
		case before == -1:
			newStart = end.Offset
		case before < 0 || before > end.Offset:
			err = cmp.Or[error](err, kerr.OffsetOutOfRange)
		}
		report.add(fmt.Sprintf("%s/%d", topic, p),
			fmt.Sprintf("would start at offset %d, deleting %s", newStart, english.Plural(int(newStart-start.Offset), "record", "")), explainTrimError(err, end))
	}
	return report.resultAndErrors()
}

// allowsDeletion reports false if the topic's cleanup.policy is known to forbid trimming.
func allowsDeletion(ctx context.Context, admin adminClient, topic string) bool {
	described, err := admin.DescribeTopicConfigs(ctx, topic)
	return err != nil || len(described) == 0 || !slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == "cleanup.policy" && !strings.Contains(c.MaybeValue(), "delete")
	})
}

func planGroupDeletion(ctx context.Context, admin adminClient, groups []string) (result, error) {
	listed, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	var report changeReport
	for _, group := range groups {
		stored, err := groupOffsets(ctx, admin, group)
		offsetCount := len(stored.committed.Sorted()) + len(stored.starts.Sorted())
		var dropped int64
		switch g, exists := listed[group]; {
		case err != nil:
		case exists && g.State != "Empty" && g.State != "Dead":
			err = kerr.NonEmptyGroup
		case !exists && offsetCount == 0:
			err = kerr.GroupIDNotFound
		case stored.isShare(), failedjobs.IsBookmarkGroup(group):
			dropped, err = previewJobsOfGroup(ctx, admin, group, stored.starts.Partitions().Topics())
		}
		report.add(group, "would be deleted, with "+english.Plural(offsetCount, "committed offset", "")+droppedJobsNote(dropped), err)
	}
	return report.resultAndErrors()
}
