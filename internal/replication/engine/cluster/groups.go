package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"
)

// ListGroups returns the groups of all brokers in m. With an error, it still returns the groups of the brokers that
// have responded. It retries.
func (c *Cluster) ListGroups(ctx context.Context, m Metadata) (listed kadm.ListedGroups, err error) {
	err = c.RetryBrokers(ctx, m.Brokers, func(ids []int32) (failed error) {
		listed = kadm.ListedGroups{}
		for _, id := range ids {
			resp, err := kmsg.NewPtrListGroupsRequest().RequestWith(ctx, c.broker(id))
			if err == nil {
				err = kerr.ErrorForCode(resp.ErrorCode)
				for _, g := range resp.Groups {
					listed[g.Group] = kadm.ListedGroup{
						Coordinator: id, Group: g.Group, ProtocolType: g.ProtocolType, State: g.GroupState, GroupType: g.GroupType,
					}
				}
			}
			if err != nil {
				failed = fmt.Errorf("broker %d: %w", id, err)
			}
		}
		return cmp.Or(failed, c.addStates(ctx, listed))
	})
	return listed, err
}

// addStates fills in the groups' states, which ListGroups lacks before Kafka 2.6. A group that the client may not
// describe keeps an empty state.
func (c *Cluster) addStates(ctx context.Context, listed kadm.ListedGroups) error {
	names := slices.DeleteFunc(listed.Groups(), func(name string) bool { return listed[name].State != "" })
	for chunk := range slices.Chunk(names, NamesPerRequest) {
		described, err := c.Admin.DescribeGroups(ctx, chunk...)
		err = cmp.Or(err, described.Error())
		if IsTemporary(err) {
			return err
		}
		for name, d := range described {
			g := listed[name]
			g.State = d.State
			listed[name] = g
		}
	}
	return nil
}

// IsShare reports whether a group is a share group.
func IsShare(g kadm.ListedGroup) bool {
	return strings.EqualFold(g.GroupType, "share") || g.ProtocolType == "share"
}

// Earliest is what KafkaJS commits to reset a group to a partition's first record. Kafka stores it as it is.
const Earliest = -2

// GroupOffsets are a group's offsets, or why they cannot be read. A committed offset can be Earliest.
type GroupOffsets struct {
	kadm.OffsetResponses
	// AlsoCommitted is set only for a share group. It has the topics for which the same group ID also has a consumer
	// group's committed offsets, which a gateway with the memory coordinator allows.
	AlsoCommitted []string
	// Share is set only for a share group.
	Share ShareProgress
	Err   error
}

// FetchOffsets returns the committed offsets of the named groups, or the start offsets of those that listed shows as
// share groups. A committed offset is negative only if it is Earliest, but a start offset can be -1. It returns only a
// fatal error, and puts any other into the group's entry. It retries.
func (c *Cluster) FetchOffsets(ctx context.Context, names []string, listed kadm.ListedGroups) (map[string]GroupOffsets, error) {
	all := make(map[string]GroupOffsets, len(names))
	var (
		mu       sync.Mutex
		requests errgroup.Group
	)
	requests.SetLimit(offsetRequests)
	for chunk := range slices.Chunk(names, NamesPerRequest) {
		requests.Go(func() error {
			some, err := c.fetchOffsets(ctx, chunk, listed)
			mu.Lock()
			defer mu.Unlock()
			maps.Copy(all, some)
			return err
		})
	}
	err := requests.Wait()
	return all, cmp.Or(err, ctx.Err())
}

// offsetRequests is how many requests FetchOffsets has in flight, so that it does not take a round trip for each.
const offsetRequests = 8

// fetchOffsets is FetchOffsets for as many groups as one request holds. A retry asks only for those that had a
// temporary error.
func (c *Cluster) fetchOffsets(ctx context.Context, names []string, listed kadm.ListedGroups) (map[string]GroupOffsets, error) {
	all, left := make(map[string]GroupOffsets, len(names)), slices.Clone(names)
	err := c.Retry(ctx, func() (temporaryErr error) {
		fetched := c.Admin.FetchManyOffsets(ctx, left...)
		var retry []string
		for _, name := range left {
			offsets, err := c.offsetsOf(ctx, name, fetched, IsShare(listed[name]))
			if err != nil {
				offsets = GroupOffsets{Err: c.named(WithPermissionHint(err, "DESCRIBE on the group"))}
			}
			all[name] = offsets
			if IsTemporary(err) {
				retry = append(retry, name)
				temporaryErr = err
			}
		}
		left = retry
		return temporaryErr
	})
	if IsFatal(ctx, err) {
		return nil, err
	}
	return all, nil
}

// offsetsOf takes a group's committed offsets from a response, and fetches its start offsets if it is a share group.
func (c *Cluster) offsetsOf(ctx context.Context, name string, fetched kadm.FetchOffsetsResponses, share bool) (GroupOffsets, error) {
	got, responded := fetched[name]
	if !responded {
		return GroupOffsets{}, errOmitted
	}
	got.Fetched.DeleteFunc(func(o kadm.OffsetResponse) bool { return o.At < 0 && o.At != Earliest && o.Err == nil })
	if err := unlessAbsent(cmp.Or(got.Err, got.Fetched.Error())); err != nil || !share {
		return GroupOffsets{OffsetResponses: got.Fetched}, err
	}
	starts, progress, err := c.shareOffsets(ctx, name)
	offsets := GroupOffsets{OffsetResponses: starts, AlsoCommitted: got.Fetched.Partitions().Topics(), Share: progress}
	return offsets, unlessAbsent(cmp.Or(err, starts.Error()))
}

// unlessAbsent drops the error for a group that does not exist, and so has no offsets.
func unlessAbsent(err error) error {
	if errors.Is(err, kerr.GroupIDNotFound) {
		return nil
	}
	return err
}
