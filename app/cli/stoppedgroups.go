package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/failedjobs"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
)

// This file finds "stopped" groups, which have committed offsets but no members. ListGroups omits all of them on a
// gateway with the memory coordinator (groups.coordinator: memory), and the longest-unused ones on a gateway that is
// near its limits on groups. Their offsets remain, so their names can still be read from the __consumer_offsets topic.

const (
	stoppedGroupsNote = "stopped groups are not listed, because groups.coordinator is memory; groups describe --all shows their offsets"
	offsetsTopic      = "__consumer_offsets"
)

// firstBrokerConfigs returns the ID and the configs of one of the cluster's brokers.
func firstBrokerConfigs(ctx context.Context, admin adminClient) (id int32, _ cluster.Configs, _ error) {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return 0, nil, err
	}
	id = brokers[0].NodeID
	described, err := admin.DescribeBrokerConfigs(ctx, id)
	if err != nil || len(described) != 1 {
		return id, nil, err
	}
	configs := cluster.Configs{}
	for _, c := range described[0].Configs {
		configs[c.Key] = c.MaybeValue()
	}
	return id, configs, described[0].Err
}

// usesMemoryCoordinator reports whether the cluster is a gateway with the memory coordinator.
func usesMemoryCoordinator(ctx context.Context, admin adminClient) (bool, error) {
	_, configs, err := firstBrokerConfigs(ctx, admin)
	return ofMemoryCoordinator(configs), err
}

// ofMemoryCoordinator reports whether a broker's configs are those of a gateway with the memory coordinator. That
// coordinator never expires offsets, so the gateway then reports offsets.retention.minutes as math.MaxInt32.
func ofMemoryCoordinator(configs cluster.Configs) bool {
	return configs.Int("offsets.retention.minutes") == math.MaxInt32
}

// describeAllGroups implements "groups describe --all". It describes the listed groups and the
// stopped ones.
func (o *options) describeAllGroups(ctx context.Context, admin adminClient) (result, error) {
	listed, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	var stopped []string
	var note string
	_, configs, configErr := firstBrokerConfigs(ctx, admin)
	if configErr != nil {
		note = "stopped groups can be missing if the cluster is a gateway; finding that out needs DESCRIBE_CONFIGS on the cluster"
	} else if configs.AreOfGateway() {
		stopped, err = o.groupsWithOffsets(ctx, admin)
	}
	switch {
	case err == nil:
	case errors.Is(err, kerr.TopicAuthorizationFailed) && !ofMemoryCoordinator(configs): // the list is usually complete
		note, err = "stopped groups that have left the gateway's memory are missing; finding them needs READ on "+offsetsTopic, nil
	default:
		err = fmt.Errorf("stopped groups are missing, because %s cannot be read: %w", offsetsTopic, simplifyError(err))
	}
	found, failures := describeGroups(ctx, admin, slices.Compact(slices.Sorted(slices.Values(append(stopped, listed.Groups()...)))))
	if found != nil && note != "" {
		found = resultWithNote{found, note}
	}
	return found, errors.Join(failures, err)
}

// groupsWithOffsets reads the names of groups from the offsets topic. A name may occur several
// times.
func (o *options) groupsWithOffsets(ctx context.Context, admin adminClient) (groups []string, _ error) {
	// Read the topic from its start to its current end, as "consume --offset :end" does.
	cons := &consumer{options: o, offsets: offsetRange{toEnd: true, stop: math.MaxInt64}}
	unread, err := cons.assign(ctx, admin, []string{offsetsTopic})
	if err != nil {
		return nil, err
	}
	committed := map[string]string{} // the group, by record key
	err = cons.poll(ctx, admin, unread, io.Discard, func(records []*kgo.Record) error {
		for _, r := range records {
			var key kmsg.OffsetCommitKey
			if r.Value == nil {
				delete(committed, string(r.Key))
			} else if key.ReadFrom(r.Key) == nil && key.Version <= 1 { // later versions are not offset commits
				committed[string(r.Key)] = key.Group
			}
		}
		return nil
	})
	for _, group := range committed {
		if !failedjobs.IsBookmarkGroup(group) { // older gateways show them
			groups = append(groups, group)
		}
	}
	return groups, cmp.Or(err, ctx.Err())
}
