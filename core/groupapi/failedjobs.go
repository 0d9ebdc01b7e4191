package groupapi

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
)

// CheckDeletion returns an error if a group or its offsets must not be deleted, because failed jobs depend on them.
// partitions may be nil.
func CheckDeletion(ctx context.Context, partitions coordinator.SharePartitions, group string) error {
	if jobs, ok := partitions.(coordinator.FailedJobs); ok {
		return jobs.CheckDeletion(ctx, group)
	}
	return nil
}

// CheckCommitDeletion is [CheckDeletion] for a request that deletes only committed offsets. Failed jobs depend on those only
// if they keep dead letters open.
func CheckCommitDeletion(ctx context.Context, partitions coordinator.SharePartitions, group string) error {
	if !failedjobs.IsBookmarkGroup(group) {
		return nil
	}
	return CheckDeletion(ctx, partitions, group)
}

// CountTrimmedLetters calls trim once, which deletes records of the named topics. The open dead letters among those count
// as dropped. partitions may be nil.
func CountTrimmedLetters(ctx context.Context, partitions coordinator.SharePartitions, topics []string, trim func()) {
	hasLetters := func(topic string) bool { return strings.HasPrefix(topic, failedjobs.LetterTopicPrefix) }
	if jobs, ok := partitions.(coordinator.FailedJobs); ok && slices.ContainsFunc(topics, hasLetters) {
		jobs.CountLosses(ctx, topics, trim)
		return
	}
	trim()
}

// DeletionCode returns the code and the message for an error of [CheckDeletion] or of a deletion. A group with failed jobs
// counts as not empty.
func DeletionCode(err error) (code int16, message *string) {
	if errors.Is(err, coordinator.ErrFailedJobs) {
		return kerr.NonEmptyGroup.Code, new(err.Error())
	}
	return errcode.ForOffsets(err), nil
}
