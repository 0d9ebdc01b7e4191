package groupapi

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/requests"
	"github.com/iggykafka/gateway/internal/storage/format"
)

// NoteSync records for [UndoesRestore] that a request's client has completed SyncGroup.
func NoteSync(ctx context.Context) { requests.MembershipOf(ctx).NoteSync() }

// NoteUnknownMember records for [UndoesRestore] that a request's client gets UNKNOWN_MEMBER_ID from a group.
func NoteUnknownMember(ctx context.Context, group string) {
	requests.MembershipOf(ctx).NoteUnknown(group)
}

// UndoesRestore reports whether a commit would undo the restore of a backup. The error is the store's.
//
// A restore empties the groups, so that their members rejoin and fetch the restored offsets. But once aiokafka is told
// that it is no member, it commits its position without a member ID, which an empty group accepts. That position is
// from the lost log, so the group would skip new records.
//
// Two other clients send the same request, and must pass. An operator's reset has not been told that it is no member.
// A consumer that is evicted during each record has completed SyncGroup on its connection, and so has read this log.
func UndoesRestore(ctx context.Context, store backend.Entries, req *kmsg.OffsetCommitRequest) (bool, error) {
	if req.Generation >= 0 || !requests.MembershipOf(ctx).PredatesConnection(req.Group) {
		return false, nil
	}
	restore, err := store.Entries(ctx, format.KindRestore)
	return restore[format.RestoreID] != nil, err
}
