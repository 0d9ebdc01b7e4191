// Package groupscreen decides which groups of a request may be described.
package groupscreen

import (
	"context"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/util/lists"
)

// Split returns each group once: as an ID to describe, or as the entry that refuse builds. As in
// Kafka, those entries come first in a response. supported is false without a coordinator.
func Split[Entry any](
	ctx context.Context, call handler.Call, groups []string, supported bool, refuse func(id string, code *kerr.Error, message *string) Entry,
) (ids []string, refused []Entry) {
	for _, id := range lists.Distinct(groups) {
		switch {
		case !supported:
			refused = append(refused, refuse(id, kerr.UnsupportedVersion, nil))
		case !call.Allowed(ctx, kmsg.ACLOperationDescribe, kmsg.ACLResourceTypeGroup, id):
			refused = append(refused, refuse(id, kerr.GroupAuthorizationFailed, nil))
		case id == "":
			refused = append(refused, refuse(id, kerr.InvalidGroupID, nil))
		default:
			ids = append(ids, id)
		}
	}
	return ids, refused
}
