package groupapi

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/errcode"
)

// CheckDeletion returns an error if a group or its offsets must not be deleted, because failed jobs depend on them.
// partitions may be nil.
func CheckDeletion(ctx context.Context, partitions coordinator.SharePartitions, group string) error {
	if jobs, ok := partitions.(coordinator.FailedJobs); ok {
		return jobs.CheckDeletion(ctx, group)
	}
	return nil
}

// DeletionCode returns the code and the message for an error of [CheckDeletion] or of a deletion. A group with failed jobs
// counts as not empty.
func DeletionCode(err error) (code int16, message *string) {
	if errors.Is(err, coordinator.ErrFailedJobs) {
		return kerr.NonEmptyGroup.Code, new(err.Error())
	}
	return errcode.ForOffsets(err), nil
}
