package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/groups/lag"
	"github.com/iggykafka/gateway/internal/protocol"
)

// This file reads the offsets from which package lag computes the lag of groups.

type lagRow struct {
	Topic      string    `json:"topic"`
	Partition  int32     `json:"partition"`
	Committed  int64     `json:"committed"`      // −1: no committed offset
	Start      int64     `json:"start"`          // −1: unknown
	End        int64     `json:"end"`            // −1: unknown
	Lag        int64     `json:"lag"`            // −1: unknown
	Kept       int64     `json:"kept,omitempty"` // the part of a share group's lag that has failed
	Age        age       `json:"age_ms"`         // −1: unknown
	LastCommit time.Time `json:"last_commit,omitzero"`
	Member     string    `json:"member,omitempty"`
	Error      string    `json:"error,omitempty"`
	failed     bool      // the lag is unknown because of an error that fails the command
}

func (l lagRow) name() string { return fmt.Sprintf("%s/%d", l.Topic, l.Partition) }

// setError records why a partition's lag is unknown. A deleted topic does not fail the command.
func (l *lagRow) setError(err error) {
	l.Error = protocol.WithCurrentErrorNames(simplifyError(err).Error())
	l.failed = !errors.Is(err, kerr.UnknownTopicOrPartition) && !errors.Is(err, kerr.UnknownTopicID)
}

// addCommits fetches a group's committed offsets, and adds them to g.reads.
func (g *groupDetails) addCommits(ctx context.Context, admin adminClient) error {
	committed, err := admin.Client.FetchOffsets(ctx, g.Group)
	committed.Each(func(o kadm.OffsetResponse) { g.reads.Commit(lag.Partition{Topic: o.Topic, Index: o.Partition}, o.At) })
	return cmp.Or(err, committed.Error())
}

// logBounds has the partitions of topics, with their start and end offsets.
type logBounds struct {
	topics       kadm.TopicDetails
	starts, ends kadm.ListedOffsets
}

// readLogBounds looks up the partitions of topics, with their start and end offsets. It returns an error only if the
// whole lookup fails. A topic that is denied or unknown, and a partition whose leader is unreachable, have their own
// errors in the result.
func readLogBounds(ctx context.Context, admin adminClient, topics []string) (b logBounds, err error) {
	if len(topics) == 0 { // kadm would take an empty list to mean all topics
		return b, nil
	}
	if b.topics, err = admin.ListTopicsWithInternal(ctx, topics...); err != nil {
		return b, err
	}
	topics = slices.DeleteFunc(topics, func(name string) bool { return b.topics[name].Err != nil })
	if len(topics) == 0 {
		return b, nil
	}
	if b.starts, err = withShardErrors(admin.ListStartOffsets(ctx, topics...)); err == nil {
		b.ends, err = withShardErrors(admin.ListEndOffsets(ctx, topics...))
	}
	return b, err
}

// withShardErrors turns the errors of single brokers into errors of their partitions.
func withShardErrors(listed kadm.ListedOffsets, err error) (kadm.ListedOffsets, error) {
	shards, ok := errors.AsType[*kadm.ShardErrors](err)
	if !ok || listed == nil {
		return listed, err
	}
	for _, shard := range shards.Errs {
		req, ok := shard.Req.(*kmsg.ListOffsetsRequest)
		if !ok {
			return nil, err
		}
		for _, t := range req.Topics {
			if listed[t.Topic] == nil {
				listed[t.Topic] = map[int32]kadm.ListedOffset{}
			}
			for _, p := range t.Partitions {
				listed[t.Topic][p.Partition] = kadm.ListedOffset{Err: shard.Err}
			}
		}
	}
	return listed, nil
}

// addLag completes a group's Offsets, and sums its lag. It fails if the user may not describe one of its topics.
func (g *groupDetails) addLag(b logBounds) error {
	for topic := range g.reads.Topics {
		if err := b.topics[topic].Err; denied(err) {
			return fmt.Errorf("its topics: %w", err)
		}
	}
	if g.Type != "share" { // describeShareGroup has already added the rows, with the lag that the broker reports
		positions := g.reads.Positions(func(topic string) int32 { return int32(len(b.topics[topic].Partitions)) }) // #nosec G115 -- partitions are numbered in int32
		for p := range g.reads.Held {
			if _, counts := positions[p]; !counts { // a member holds a partition that does not exist, and its row will say so
				positions[p] = lag.NoCommit
			}
		}
		for p, committed := range positions {
			g.Offsets = append(g.Offsets, lagRow{Topic: p.Topic, Partition: p.Index, Committed: committed, Lag: -1})
		}
	}
	for i := range g.Offsets {
		row := &g.Offsets[i]
		var startErr, endErr error
		row.Start, startErr = offsetIn(b.starts, row.Topic, row.Partition)
		row.End, endErr = offsetIn(b.ends, row.Topic, row.Partition)
		switch {
		case g.Type == "share":
		case endErr != nil, startErr != nil && row.Committed < 0:
			row.setError(cmp.Or(b.topics[row.Topic].Err, errors.Unwrap(cmp.Or(endErr, startErr))))
		default:
			row.Lag = lag.Records(row.Committed, row.Start, row.End)
		}
		g.Lag += max(row.Lag, 0)
	}
	slices.SortFunc(g.Offsets, func(a, b lagRow) int {
		return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	g.setOwners()
	return nil
}

// lagError returns why a group's lag is incomplete, or nil.
func (g *groupDetails) lagError() error {
	if i := slices.IndexFunc(g.Offsets, func(l lagRow) bool { return l.failed }); i >= 0 {
		return fmt.Errorf("the lag is incomplete: %s: %s", g.Offsets[i].name(), g.Offsets[i].Error)
	}
	return nil
}

// listedLags is the lag that the lists of groups and topics show.
type listedLags struct {
	groups, topics map[string]int64 // by name; a topic's lag is that of its group that is furthest behind
	details        groupDetailsList // of the groups that could be read
	err            error            // why some are missing or too low
}

// lagsForList reads the lag of the groups that list returns, for the column LAG of "groups list" and "topics list".
// Those lists are useful without that column, so reading the lag gets only a third of the command's remaining time,
// and groups that the user may not describe are left out.
func lagsForList(ctx context.Context, admin adminClient, list func(context.Context) ([]string, error)) listedLags {
	if deadline, ok := ctx.Deadline(); ok {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, time.Until(deadline)/3)
		defer cancel()
	}
	names, err := list(ctx)
	found, failed := readGroups(ctx, admin, names)
	lags := listedLags{groups: map[string]int64{}, topics: map[string]int64{}, details: found, err: simplifyError(err)}
	for _, name := range slices.Sorted(maps.Keys(failed)) {
		if err := failed[name]; !denied(err) && !errors.Is(err, kerr.GroupIDNotFound) {
			lags.err = cmp.Or(lags.err, fmt.Errorf("%s: %w", name, err))
		}
	}
	for _, g := range found {
		if len(g.Offsets) > 0 && failed[g.Group] == nil {
			lags.groups[g.Group] = g.Lag
		}
		sums := map[string]int64{}
		for _, l := range g.Offsets {
			if l.Lag >= 0 {
				sums[l.Topic] += l.Lag
				lags.topics[l.Topic] = max(lags.topics[l.Topic], sums[l.Topic])
			}
		}
	}
	return lags
}

// lagIn returns the lag of a name, or −1.
func lagIn(lags map[string]int64, name string) int64 {
	if records, ok := lags[name]; ok {
		return records
	}
	return -1
}

// noted adds a note to a list whose lag is incomplete.
func (l listedLags) noted(rows result) result {
	if l.err == nil || denied(l.err) {
		return rows
	}
	return resultWithNote{rows, printableMessage("LAG is incomplete: " + l.err.Error())}
}
