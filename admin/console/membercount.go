package console

import (
	"context"
	"errors"
	"maps"
	"math"

	"github.com/iggykafka/gateway/coordinator"
)

// This file counts the members of many groups, without building their descriptions.
//
// A coordinator describes groups in three steps. It passes the lengths of each group, which include the number
// of members, to the budget's Price function. It then calls Reserve, and only then copies the descriptions.
// The list of groups needs only the lengths, so its Reserve fails on purpose and ends the call there.

// errLengthsKnown is the error with which stopBeforeCopying ends a call. It is not a failure.
var errLengthsKnown = errors.New("the lengths are known")

func stopBeforeCopying(context.Context, int64) error { return errLengthsKnown }

// loadMembers sets the number of members in each row.
func (gr groupReader) loadMembers(ctx context.Context, groups []groupRow) error {
	var all, consumerGroups []string
	for _, g := range groups {
		if g.State != offsetsOnly {
			all = append(all, g.Group)
		}
		if g.Listing.Type == coordinator.TypeConsumer {
			consumerGroups = append(consumerGroups, g.Group)
		}
	}
	if all == nil {
		return nil
	}
	counts, err := gr.countClassicMembers(ctx, all)
	if err != nil {
		return err
	}
	consumerCounts, err := gr.countConsumerMembers(ctx, consumerGroups)
	if err != nil {
		return err
	}
	maps.Copy(counts, consumerCounts)

	// Groups of the other types, such as share groups, are counted one by one.
	counter, _ := coordinator.As[coordinator.MemberCounter](gr.coordinator)
	for i, g := range groups {
		groups[i].Members = counts[g.Group]
		hasOtherType := g.Listing.Type != "" && g.Listing.Type != coordinator.TypeConsumer
		if hasOtherType && counter != nil {
			groups[i].Members = counter.CountMembers(g.Group)
		}
	}
	return nil
}

// countClassicMembers returns the number of members of the classic groups among ids.
func (gr groupReader) countClassicMembers(ctx context.Context, ids []string) (map[string]int, error) {
	counts := make(map[string]int, len(ids))
	record := func(l coordinator.Lengths) (price int64) {
		counts[l.Group] = l.Members
		return 1
	}
	budget := coordinator.DescribeBudget{Limit: math.MaxInt64, Price: record, Reserve: stopBeforeCopying}
	if _, err := gr.coordinator.Describe(ctx, ids, budget); err != nil && !errors.Is(err, errLengthsKnown) {
		return nil, err
	}
	return counts, nil
}

// countConsumerMembers returns the number of members of groups that use the consumer group protocol.
func (gr groupReader) countConsumerMembers(ctx context.Context, ids []string) (map[string]int, error) {
	groups, ok := coordinator.As[coordinator.ConsumerGroups](gr.coordinator)
	if !ok || ids == nil {
		return nil, nil
	}
	counts := make(map[string]int, len(ids))
	record := func(l coordinator.ConsumerLengths) (price int64) {
		counts[l.Group] = l.Members
		return 1
	}
	budget := coordinator.DescribeConsumersBudget{Limit: math.MaxInt64, Price: record, Reserve: stopBeforeCopying}
	if _, err := groups.DescribeConsumers(ctx, ids, budget); err != nil && !errors.Is(err, errLengthsKnown) {
		return nil, err
	}
	return counts, nil
}
