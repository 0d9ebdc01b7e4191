package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/internal/groups/reset"
	"github.com/iggykafka/gateway/internal/util/parse"
)

// This file implements "groups reset". The command computes a new offset for each partition and
// shows the plan. With --execute, it also commits those offsets or, for a share group, sets them as
// the start offsets.

// resetRow is one row in the output of "groups reset": a partition's committed offset before and
// after the reset.
type resetRow struct {
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	Before    int64  `json:"before"` // −1: nothing was committed
	After     int64  `json:"after"`
	Done      bool   `json:"done"`
}

type resetRows []resetRow

func (rows resetRows) offsets() kadm.Offsets {
	offsets := kadm.Offsets{}
	for _, row := range rows {
		offsets.AddOffset(row.Topic, row.Partition, row.After, -1) // -1: no leader epoch
	}
	return offsets
}

func (rows resetRows) table(t *table) {
	t.row("TOPIC", "PARTITION", "COMMITTED", "NEW", "STATE")
	for _, r := range rows {
		state := "would be reset"
		if r.Done {
			state = "reset"
		}
		t.row(r.Topic, r.Partition, formatNumber(r.Before), r.After, state)
	}
}

// resetTarget is the position to reset to. Exactly one of its fields is set by a flag.
type resetTarget struct {
	earliest, latest bool
	offset, shift    int64
	at               timeFlag
	by               time.Duration
}

// target returns the position that the flags name.
func (to resetTarget) target(flags *pflag.FlagSet) reset.Target {
	switch {
	case to.earliest:
		return reset.ToEarliest()
	case to.latest:
		return reset.ToLatest()
	case flags.Changed("to-offset"):
		return reset.ToOffset(to.offset)
	case flags.Changed("shift-by"):
		return reset.ShiftBy(to.shift)
	}
	return reset.ToTime(to.at.Time) // --to-time and --by-duration both set it
}

func groupsReset(o *options) *cobra.Command {
	var (
		to        resetTarget
		topicArgs []string
		execute   bool
		asShare   bool
	)
	c := &cobra.Command{
		Use:   "reset GROUP",
		Short: "Reset the committed offsets of a group with no members",
		Long: "Reset the committed offsets of a group with no members. Give one of --to-earliest,\n" +
			"--to-latest, --to-offset, --to-time, --by-duration and --shift-by. Without --execute,\nthe command only shows its plan.",
		Args: requireOneName("group"),
		Example: "  kafka-gateway groups reset billing --by-duration 2h\n" +
			"  kafka-gateway groups reset billing --topic orders:3 --to-offset 43 --execute",
		SuggestFor: []string{"seek", "reset-offsets", "skip"},
	}
	c.RunE = o.runWithAdmin(func(ctx context.Context, admin adminClient, args []string) (result, error) {
		if c.Flags().Changed("to-earliest") != to.earliest || c.Flags().Changed("to-latest") != to.latest {
			return nil, UsageError{errors.New("--to-earliest=false and --to-latest=false name no position")}
		}
		if c.Flags().Changed("by-duration") { // -1h and 1h both mean an hour ago
			to.at = timeFlag{time.UnixMilli(max(0, time.Now().Add(-to.by.Abs()).UnixMilli()))}
		}
		stored, err := groupOffsets(ctx, admin, args[0])
		if err != nil {
			return nil, err
		}
		// A share group that does not exist yet has no offsets, and setting its start offsets creates it.
		isShareGroup := asShare || stored.isShare() && !stored.hasBothKinds()
		stored.warnOfOthers(c.ErrOrStderr(), isShareGroup)
		plan, err := planReset(ctx, admin, args[0], stored.of(isShareGroup), topicArgs, to.target(c.Flags()))
		if err != nil {
			return nil, err
		}
		switch {
		case execute && isShareGroup:
			err = alterShareOffsets(ctx, admin, args[0], plan)
		case execute:
			err = commitOffsets(ctx, admin, args[0], plan)
		case isShareGroup && stored.isShare():
			return to.at.withTimeNote(withResetEffect(ctx, admin, args[0], plan)), nil
		}
		return to.at.withTimeNote(plan), err
	})
	f := c.Flags()
	f.StringArrayVarP(&topicArgs, "topic", "t", nil, "topic to reset, as TOPIC or TOPIC:0,1,2 for specific partitions; may be repeated (default: all partitions with committed offsets)")
	f.BoolVar(&to.earliest, "to-earliest", false, "reset to the start of each partition")
	f.BoolVar(&to.latest, "to-latest", false, "reset to the end of each partition")
	f.Int64Var(&to.offset, "to-offset", 0, "reset to this offset, or to the nearest valid one")
	f.Var(&to.at, "to-time", "reset to the first record at or after this time ("+timeForms+")")
	f.DurationVar(&to.by, "by-duration", 0, "reset to the first record that is no older than this duration, such as 90m or 7d")
	f.Int64Var(&to.shift, "shift-by", 0, "move forward by this many offsets, or backward if negative")
	f.BoolVar(&execute, "execute", false, "commit the new offsets instead of only showing them")
	f.BoolVar(&asShare, "share", false, "reset a share group that is missing, or whose ID also has committed offsets")
	targetFlags := []string{"to-earliest", "to-latest", "to-offset", "to-time", "by-duration", "shift-by"}
	c.MarkFlagsMutuallyExclusive(targetFlags...)
	c.MarkFlagsOneRequired(targetFlags...)
	return c
}

// planReset looks up the partitions to reset, and computes the new offset of each.
func planReset(ctx context.Context, admin adminClient, group string, committed kadm.OffsetResponses, topicArgs []string, to reset.Target) (resetRows, error) {
	topics, err := partitionsToReset(ctx, admin, group, committed, topicArgs)
	if err != nil {
		return nil, err
	}
	starts, ends, err := offsetBounds(ctx, admin, topics.Topics())
	atTime := ends
	if err == nil && to.Time != nil { // if no record is that recent, this returns the end offset
		atTime, err = admin.ListOffsetsAfterMilli(ctx, to.Time.UnixMilli(), topics.Topics()...)
	}
	if err != nil {
		return nil, err
	}
	var partitions []reset.Partition
	for _, topic := range topics.Sorted() {
		for _, index := range topic.Partitions {
			p := reset.Partition{Topic: topic.Topic, Index: index, Committed: -1}
			var startErr, endErr, timeErr error
			p.Start, startErr = offsetIn(starts, p.Topic, index)
			p.End, endErr = offsetIn(ends, p.Topic, index)
			p.AtTime, timeErr = offsetIn(atTime, p.Topic, index)
			if err := cmp.Or(startErr, endErr, timeErr); err != nil {
				return nil, err
			}
			if current, ok := committed.Lookup(p.Topic, index); current.Err != nil {
				return nil, fmt.Errorf("%s/%d: %w", p.Topic, index, simplifyError(current.Err))
			} else if ok {
				p.Committed = current.At
			}
			partitions = append(partitions, p)
		}
	}
	steps, err := to.Plan(partitions)
	plan := resetRows{}
	for _, s := range steps {
		plan = append(plan, resetRow{Topic: s.Topic, Partition: s.Index, Before: s.Committed, After: s.New})
	}
	return plan, err
}

// offsetIn returns a partition's offset from a ListOffsets result. It returns −1 and an error if
// the partition has an error or is missing.
func offsetIn(offsets kadm.ListedOffsets, topic string, partition int32) (int64, error) {
	listed, ok := offsets.Lookup(topic, partition)
	if !ok {
		// kadm reports the error of a whole topic under the partition number -1.
		listed.Err = cmp.Or[error](offsets[topic][-1].Err, kerr.UnknownTopicOrPartition)
	}
	if listed.Err != nil {
		return -1, fmt.Errorf("%s/%d: %w", topic, partition, simplifyError(listed.Err))
	}
	return listed.Offset, nil
}

// partitionsToReset returns the partitions that --topic selects, or else all with a committed
// offset.
func partitionsToReset(ctx context.Context, admin adminClient, group string, committed kadm.OffsetResponses, topicArgs []string) (kadm.TopicsSet, error) {
	if len(topicArgs) == 0 {
		all := committed.Offsets().TopicsSet()
		if len(all) == 0 {
			return nil, fmt.Errorf("group %s has committed nothing; --topic says what to reset", group)
		}
		return all, nil
	}
	found, err := existingTopics(ctx, admin, topicsOf(topicArgs)...)
	if err != nil {
		return nil, err
	}
	return parsePartitions(topicArgs, func(topic string) []int32 { return found[topic].Partitions.Numbers() })
}

// commitOffsets commits the planned offsets. If the group has gained members in the meantime, the
// coordinator rejects all of them.
func commitOffsets(ctx context.Context, admin adminClient, group string, plan resetRows) error {
	described, err := admin.DescribeGroups(ctx, group)
	if err != nil {
		return addNamesIfDenied(err, group)
	}
	if g := described[group]; len(g.Members) > 0 {
		return hasMembersError(group)
	}
	responses, err := admin.CommitOffsets(ctx, group, plan.offsets())
	for _, response := range responses.Sorted() { // a group-level error is repeated for each partition
		switch {
		case errors.Is(response.Err, kerr.GroupAuthorizationFailed):
			return addNamesIfDenied(response.Err, group)
		case errors.Is(response.Err, kerr.UnknownMemberID):
			// The check above misses members that use the consumer protocol (KIP-848), because
			// DescribeGroups does not show them. The commit then fails with this code.
			return hasMembersError(group)
		}
	}
	if err != nil {
		return addNamesIfDenied(err, group)
	}
	return plan.markDone(func(row resetRow) (bool, error) {
		response, ok := responses.Lookup(row.Topic, row.Partition)
		return ok, response.Err
	})
}

// markDone sets Done on each row whose offset the cluster has stored, and returns the errors of the
// other rows. response looks up a row's partition in the cluster's response.
func (rows resetRows) markDone(response func(resetRow) (responded bool, err error)) (failures error) {
	for i, row := range rows {
		switch responded, err := response(row); {
		case !responded:
			failures = errors.Join(failures, fmt.Errorf("%s/%d: no answer", row.Topic, row.Partition))
		case err != nil:
			failures = errors.Join(failures, fmt.Errorf("%s/%d: %w", row.Topic, row.Partition, simplifyError(err)))
		default:
			rows[i].Done = true
		}
	}
	return failures
}

func hasMembersError(group string) error {
	return fmt.Errorf("group %s has members: stop them first, or they would continue from their current positions", group)
}

// parsePartitions parses arguments of the form TOPIC or TOPIC:0,1,2 into a set of partitions.
// partitionsOf returns the partitions that a topic has. A plain TOPIC selects all of them.
func parsePartitions(topicArgs []string, partitionsOf func(topic string) []int32) (kadm.TopicsSet, error) {
	chosen := kadm.TopicsSet{}
	for _, entry := range topicArgs {
		topic, list, hasList := strings.Cut(entry, ":")
		partitions := partitionsOf(topic)
		if !hasList {
			chosen.Add(topic, partitions...)
			continue
		}
		for _, word := range strings.Split(list, ",") {
			p, err := parse.Int(word, 32)
			if err != nil {
				return nil, UsageError{fmt.Errorf("--topic %q: write TOPIC, or TOPIC:0,1,2", entry)}
			}
			if !slices.Contains(partitions, int32(p)) {
				return nil, fmt.Errorf("%s has no partition %d", topic, p)
			}
			chosen.Add(topic, int32(p))
		}
	}
	return chosen, nil
}

// topicsOf returns the topic names of arguments of the form TOPIC or TOPIC:0,1,2.
func topicsOf(topicArgs []string) []string {
	names := make([]string, len(topicArgs))
	for i, entry := range topicArgs {
		names[i], _, _ = strings.Cut(entry, ":")
	}
	return names
}
