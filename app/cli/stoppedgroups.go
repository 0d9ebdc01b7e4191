package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// This file finds "stopped" groups, which have committed offsets but no members. A gateway with the
// memory coordinator (groups.coordinator: memory) deletes such groups, so ListGroups omits them.
// Their offsets remain, so their names can still be read from the __consumer_offsets topic.

const (
	stoppedGroupsNote = "stopped groups are not listed, because groups.coordinator is memory; groups describe --all shows their offsets"
	offsetsTopic      = "__consumer_offsets"
)

// usesMemoryCoordinator reports whether the cluster is a gateway with the memory coordinator. That
// coordinator never expires offsets, so the gateway then reports offsets.retention.minutes as
// math.MaxInt32.
func usesMemoryCoordinator(ctx context.Context, admin adminClient) (bool, error) {
	brokers, err := admin.ListBrokers(ctx)
	if err != nil || len(brokers) == 0 {
		return false, err
	}
	described, err := admin.DescribeBrokerConfigs(ctx, brokers[0].NodeID)
	if err != nil || len(described) != 1 {
		return false, err
	}
	return slices.ContainsFunc(described[0].Configs, func(c kadm.Config) bool {
		return c.Key == "offsets.retention.minutes" && c.MaybeValue() == strconv.Itoa(math.MaxInt32)
	}), described[0].Err
}

// describeAllGroups implements "groups describe --all". It describes the listed groups and the
// stopped ones.
func (o *options) describeAllGroups(ctx context.Context, admin adminClient) (result, error) {
	listed, err := admin.ListGroups(ctx)
	if err != nil {
		return nil, err
	}
	var stopped []string
	inMemory, configErr := usesMemoryCoordinator(ctx, admin)
	if inMemory {
		if stopped, err = o.groupsWithOffsets(ctx, admin); err != nil {
			err = fmt.Errorf("stopped groups are missing, because %s cannot be read: %w", offsetsTopic, simplifyError(err))
		}
	}
	found, failures := describeGroups(ctx, admin, slices.Compact(slices.Sorted(slices.Values(append(stopped, listed.Groups()...)))))
	if found != nil && configErr != nil {
		found = resultWithNote{found, "stopped groups are missing if groups.coordinator is memory; finding that out needs DESCRIBE_CONFIGS on the cluster"}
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
		groups = append(groups, group)
	}
	return groups, cmp.Or(err, ctx.Err())
}
