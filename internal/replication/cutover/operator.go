package cutover

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/replication/engine/cluster"
	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
	"github.com/iggykafka/gateway/internal/replication/engine/state"
	"github.com/iggykafka/gateway/internal/replication/mirror"
)

// This file has the commands with which an operator lets a replica overwrite or delete something on the target. Each
// needs only the target, and lets the current run go on.

// openReplica reads the target and the state, and fails unless the migration keeps the same offsets.
func openReplica(ctx context.Context, p *pair.Pair) (cluster.Metadata, error) {
	target, err := p.OpenTarget(ctx)
	if err == nil && !p.SameOffsets() {
		err = errors.New("this migration translates offsets, so its target is not a replica")
	}
	return target, err
}

// Adopt lets a replica change and delete the target's users that match some patterns, and returns their names.
func Adopt(ctx context.Context, p *pair.Pair, patterns []string) (users []string, _ error) {
	if _, err := openReplica(ctx, p); err != nil {
		return nil, err
	}
	all, _, err := observe.DescribeUsers(ctx, p.Target, false)
	if err != nil {
		return nil, err
	}
	users = slices.DeleteFunc(slices.Sorted(maps.Keys(all.Users)), func(name string) bool { return !pair.Selected(patterns, nil, name) })
	if unmatched := pair.UnmatchedPatterns(patterns, users); len(unmatched) > 0 {
		return nil, fmt.Errorf("%q matches no user of the target; a replica copies those that it lacks by itself", unmatched[0])
	}
	var entries []state.Entry
	for _, name := range users { // drop any stored hash, so that the user's present credentials count as copied
		key := observe.User{Name: name}.Key()
		entries = append(entries, state.OwnershipEntries([]string{key}, true)...)
		entries = append(entries, p.State().EntriesToSetNote(state.NoTopic, state.CopiedValuesNote(key), "")...)
	}
	if err := p.StateLog.Interject(ctx, entries...); err != nil {
		return nil, err
	}
	return users, nil
}

// Accept confirms that the operator knows that the source has lost copied records. Such a source may be a restored
// backup, so until then a replica neither changes ACLs, quotas and users nor moves commits back. Accept returns the
// partition in which a loss was last found, or "" if there is none to accept.
func Accept(ctx context.Context, p *pair.Pair) (partition string, _ error) {
	if _, err := openReplica(ctx, p); err != nil {
		return "", err
	}
	partition = p.State().Notes[state.LostTailNote]
	return partition, p.StateLog.Interject(ctx, p.State().EntriesToSetNote(state.NoTopic, state.LostTailNote, "")...)
}

// Discard deletes mirrors whose topics a run has seen deleted on the source, and returns their names. If any of the
// topics is not such a mirror, it deletes none.
func Discard(ctx context.Context, p *pair.Pair, topics []string) (discarded []string, _ error) {
	target, err := openReplica(ctx, p)
	if err != nil {
		return nil, err
	}
	topics = slices.Compact(slices.Sorted(slices.Values(topics)))
	described, err := p.Target.Describe(ctx, kmsg.ConfigResourceTypeTopic, topics, mirror.SourceConfig)
	if err != nil {
		return nil, err
	}
	for _, name := range topics {
		switch d := described[name]; {
		case p.StoredTopic(target.Topics[name]) == nil:
			return nil, fmt.Errorf("the target shows no copy of a topic %s", name)
		case d.Err != nil:
			return nil, d.Err
		case d.Effective[mirror.SourceConfig] == "":
			return nil, fmt.Errorf("%s has been promoted, and may have new records; topics delete deletes it", name)
		case !slices.Contains(p.State().SourceSummary.DeletedTopics, name):
			return nil, fmt.Errorf("no run has seen that the source has deleted %s; if that has just happened, try again in a few seconds", name)
		}
	}
	for _, name := range topics {
		// The ID keeps a retry from deleting the copy of a recreated topic.
		req := kmsg.NewPtrDeleteTopicsRequest()
		req.Topics = []kmsg.DeleteTopicsRequestTopic{{TopicID: target.Topics[name].ID}}
		if err := p.Target.Retry(ctx, func() error {
			resp, err := req.RequestWith(ctx, p.Target.Client)
			if err != nil || len(resp.Topics) == 0 || resp.Topics[0].ErrorCode == kerr.UnknownTopicID.Code {
				return err
			}
			return cluster.ResponseError(resp.Topics[0].ErrorCode, resp.Topics[0].ErrorMessage)
		}); err != nil {
			return discarded, fmt.Errorf("%s: %w", name, err)
		}
		discarded = append(discarded, name)
	}
	return discarded, nil
}
