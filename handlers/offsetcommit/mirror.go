package offsetcommit

import (
	"context"
	"errors"

	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/errcode"
)

// markCopied makes a commit one that is copied from a mirror's source, and returns its error code.
// The source's leader epochs mean nothing here, and a consumer resets an offset beyond the log end.
func (c committer) markCopied(ctx context.Context, commit *backend.Commit, topic *backend.Topic, source string) int16 {
	logs, ok := backend.As[backend.Logs](c.store)
	if !ok || topic.Config.MirrorSource != source {
		return kerr.InvalidTopicException.Code
	}
	bounds, err := logs.Bounds(ctx, commit.Partition)
	if err == nil && commit.Offset > bounds.End {
		err = backend.ErrOffsetOutOfRange
	}
	commit.LeaderEpoch, commit.MirrorSource = -1, source
	return errcode.Offsets(err)
}

// storeCode returns the code for all commits of a request that the store has refused.
func storeCode(err error) int16 {
	if errors.Is(err, backend.ErrNotMirror) { // promoted since the check: the retry finds out which topic
		return kerr.CoordinatorLoadInProgress.Code
	}
	return errcode.Offsets(err)
}
