package catalog

import (
	"context"
	"fmt"
	"maps"
	"slices"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// extraPlaceholders is how many placeholders may get an ID that is not granted. Iggy chooses the IDs, and may have other
// free ones.
const extraPlaceholders = 32

// otherStreams is how many streams others may create before the gateway has created its own.
const otherStreams = 4

// OccupyGrantedIDs prepares for the creation of the named streams, and does nothing if they exist, or if the server
// has no driver.Capabilities.InheritedPermissions.
//
// Before 0.10, Iggy keeps the permissions on a deleted stream, and gives its ID to a later one. So empty placeholder
// streams take the free IDs on which a user has permissions. Nothing is deleted, and all gateways use the same names, so
// several can do this at once.
func OccupyGrantedIDs(ctx context.Context, server driver.Driver, log *zap.Logger, streams ...string) error {
	if !server.Capabilities().InheritedPermissions {
		return nil
	}
	for _, name := range streams {
		_, err := server.Stream(ctx, name)
		if driver.IsMissing(err) {
			err = occupyGrantedIDs(ctx, server, log, len(streams))
			if driver.Code(err) == ierror.UnauthorizedCode {
				log.Warn("a new stream may inherit the permissions on a deleted one; give the gateway's Iggy user the permissions read_users and manage_streams",
					zap.String("stream", name))
				return nil
			}
			return err
		}
		if err != nil && driver.Code(err) != ierror.UnauthorizedCode { // the stream's first use reports a missing permission
			return err
		}
	}
	return nil
}

func occupyGrantedIDs(ctx context.Context, server driver.Driver, log *zap.Logger, newStreams int) error {
	free, err := GrantedStreams(ctx, server)
	if err != nil || len(free) == 0 {
		return err
	}
	existing, err := server.StreamNames(ctx)
	if err != nil {
		return err
	}
	used := map[uint32]bool{}
	for _, name := range existing {
		stream, err := server.Stream(ctx, name)
		if driver.IsMissing(err) {
			continue
		} else if err != nil {
			return err
		}
		delete(free, stream.Id)
		used[stream.Id] = true
	}
	if server.Capabilities().LowestStreamID {
		dropDistant(free, used, newStreams+otherStreams)
	}
	// The limit includes the existing streams, because some of them may be placeholders.
	for n := range len(existing) + len(free) + extraPlaceholders {
		if len(free) == 0 {
			return nil
		}
		stream, err := server.EnsureStream(ctx, fmt.Sprint("kafka-gateway-placeholder-", n))
		if err != nil {
			return err
		}
		delete(free, stream.Id)
	}
	if len(free) > 0 {
		log.Warn("Iggy users have permissions on streams that do not exist, and a new stream may inherit them; revoke these permissions",
			zap.Strings("users", slices.Compact(slices.Sorted(maps.Values(free)))))
	}
	return nil
}

// dropDistant removes the granted IDs that none of the next count streams can get, if each gets the lowest free ID.
func dropDistant(granted map[uint32]string, used map[uint32]bool, count int) {
	var end uint32
	for ; count > 0; end++ {
		if _, isGranted := granted[end]; !isGranted && !used[end] {
			count--
		}
	}
	maps.DeleteFunc(granted, func(id uint32, _ string) bool { return id >= end })
}
