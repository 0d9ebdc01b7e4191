package offsetcommit

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/requests"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// checkRestored returns an error code for a commit that would undo a restore, and otherwise 0.
//
// A restore empties the groups, so that their members rejoin and fetch the restored offsets. But once aiokafka is told
// that it is no member, it commits its position without a member ID, which an empty group accepts. That position is
// from the lost log, so the group would skip new records.
//
// Two other clients send the same request, and must pass. An operator's reset has not been told that it is no member.
// A consumer that is evicted during each record has completed SyncGroup on its connection, and so has read this log.
func (c committer) checkRestored(ctx context.Context, req *kmsg.OffsetCommitRequest) int16 {
	if req.Generation >= 0 || !requests.MembershipOf(ctx).PredatesConnection(req.Group) {
		return 0
	}
	restore, err := c.store.Entries(ctx, format.KindRestore)
	switch {
	case err != nil:
		return storeCode(err)
	case restore[format.RestoreID] != nil:
		return kerr.UnknownMemberID.Code
	}
	return 0
}
