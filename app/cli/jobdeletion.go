package cli

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// This file tells the commands that delete groups, offsets and topics what that means for failed jobs.

// errFailedJobs explains NON_EMPTY_GROUP where the response has no message, or where kadm drops it.
var errFailedJobs = explainedError{kerr.NonEmptyGroup, "it would lose failed jobs; " + coordinator.ErrFailedJobs.Error()}

// droppedJobsNote ends the preview of a deletion that drops some failed jobs.
func droppedJobsNote(jobs int64) string {
	if jobs == 0 {
		return ""
	}
	return ", dropping " + english.Plural(int(jobs), "failed job", "")
}

// previewJobsOfGroup returns how many failed jobs the deletion of a share group's offsets for some topics would drop, or
// the refusal that it would get. Only those of a mirror are dropped. group may also be the ID of a share group's bookmarks.
func previewJobsOfGroup(ctx context.Context, admin adminClient, group string, topics []string) (dropped int64, _ error) {
	owner, jobTopic, onlyLetters := failedjobs.OwnerOfBookmarks(group)
	if onlyLetters {
		group, topics = owner, []string{jobTopic}
	}
	client := failedjobs.Client{Requestor: admin.kgoClient}
	counts, err := client.Counts(ctx, group)
	if errors.Is(err, failedjobs.ErrUnsupported) {
		return 0, nil
	}
	if err != nil {
		return 0, err
	}
	for i := 0; onlyLetters && i < len(counts); i++ {
		counts[i].Kept = 0
	}
	var refused int64
	for _, topic := range topics {
		own := slices.DeleteFunc(slices.Clone(counts), func(p failedjobs.PartitionCounts) bool { return p.Topic != topic })
		jobs, err := failedjobs.InTopic(ctx, client, group, own, topic)
		switch {
		case err != nil:
			return 0, err
		case jobs > 0 && isKnownMirror(ctx, admin, topic):
			dropped += jobs
		default:
			refused += jobs
		}
	}
	if err := failedjobs.RefuseDeletion(group, refused); err != nil {
		return 0, explainedError{kerr.NonEmptyGroup, err.Error()}
	}
	return dropped, nil
}

func isKnownMirror(ctx context.Context, admin adminClient, topic string) bool {
	described, err := admin.DescribeTopicConfigs(ctx, topic)
	return err == nil && len(described) == 1 && slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == topicconfig.MirrorSource && c.MaybeValue() != ""
	})
}

// previewJobsOfTopics returns how many failed jobs each of some topics has records or dead letters of. With an error,
// the numbers may be too low.
func previewJobsOfTopics(ctx context.Context, admin adminClient, topics []string) (jobs map[string]int64, failures error) {
	if !supportsAPI(ctx, admin, kmsg.DescribeShareGroupOffsets) {
		return nil, nil
	}
	jobs = map[string]int64{}
	client := failedjobs.Client{Requestor: admin.kgoClient}
	listed, failures := admin.ListGroups(ctx)
	for _, g := range listed.Sorted() {
		if g.GroupType != coordinator.TypeShare {
			continue
		}
		counts, err := client.Counts(ctx, g.Group)
		if errors.Is(err, failedjobs.ErrUnsupported) {
			return nil, nil
		}
		for i := 0; i < len(topics) && err == nil; i++ {
			var n int64
			n, err = failedjobs.InTopic(ctx, client, g.Group, counts, topics[i])
			jobs[topics[i]] += n
		}
		if err != nil && failures == nil {
			failures = fmt.Errorf("%s: %w", g.Group, simplifyError(err))
		}
	}
	return jobs, failures
}
