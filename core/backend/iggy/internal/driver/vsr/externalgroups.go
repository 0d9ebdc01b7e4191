package vsr

import (
	"context"
	"errors"
	"slices"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/cluster"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/node"
)

var errGroupUnknown = errors.New("the partition's primary does not know the consumer group")

func groupsRequest(t driver.Topic) node.Request {
	return node.Request{Request: codec.GetGroups(t.Stream, t.Name), Lane: pool.Admin, Name: pool.NameGetGroups}
}

// Groups implements driver.ExternalGroups.
func (d server010) Groups(ctx context.Context, t driver.Topic) ([]string, error) {
	if err := checkNames(t.Stream, t.Name); err != nil {
		return nil, err
	}
	body, err := d.readAtLeader(ctx, groupsRequest(t))
	if err == nil && len(body) == 0 { // also the response for a missing topic
		_, err = d.describe(ctx, t)
	}
	return decoded(d.Driver, body, err, codec.DecodeGroupNames, nil)
}

// Offset implements driver.ExternalGroups. A primary that has not yet applied the creation of the group responds as
// if there were no offset. So Offset believes "no offset" only from a node that has listed the group beforehand.
func (d server010) Offset(ctx context.Context, t driver.Topic, id uint32, group string) (uint64, bool, error) {
	if err := checkNames(t.Stream, t.Name, group); err != nil {
		return 0, false, err
	}
	var informed *cluster.Node // the node that has listed the group
	for retries := d.newRetries(); ; {
		request := node.Request{Request: codec.GetExternalOffset(group, t.Stream, t.Name, id), Lane: pool.Admin, Name: pool.NameGetOffset}
		body, r, err := d.atPrimary(ctx, partition{t, id}, request)
		switch {
		case driver.Code(err) == ierror.ConsumerGroupNameNotFoundCode:
			informed = nil
		case err != nil:
			return 0, false, err
		case len(body) > 0:
			offset, err := codec.DecodeOffset(body, id)
			if err != nil {
				return 0, false, d.badReply(err)
			}
			return offset, true, nil
		case r.primary == informed:
			return 0, false, nil
		case d.knowsGroup(ctx, r.primary, t, group):
			informed = r.primary
			continue
		}
		if err := retries.wait(ctx, driver.Unavailable(errGroupUnknown)); err != nil {
			return 0, false, err
		}
	}
}

// knowsGroup reports whether a node responds, and lists a consumer group.
func (d server010) knowsGroup(ctx context.Context, n *cluster.Node, t driver.Topic, group string) bool {
	body, err := d.attempt(ctx, n, metadata, groupsRequest(t))
	if err != nil {
		return false
	}
	groups, err := codec.DecodeGroupNames(body)
	return err == nil && slices.Contains(groups, group)
}
