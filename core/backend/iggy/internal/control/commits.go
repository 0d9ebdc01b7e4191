package control

import (
	"context"
	"fmt"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control/protocol"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/metastore"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

// sharedAmends lets the commits of all members share a send. Each is checked only against the members
// and assignments, and those change in amendments that go alone.
type sharedAmends struct {
	Journal
	writer uuid.UUID
	size   int
}

func (j sharedAmends) Amend(ctx context.Context, decide func() []journal.Change) error {
	return j.AmendFor(ctx, j.writer, j.size, decide)
}

func (c *Controller) commit(ctx context.Context, r protocol.CommitRequest) (protocol.CommitResponse, error) {
	refused := map[int]*peer.Error{}
	shared := sharedAmends{Journal: c.Journal, writer: r.Incarnation}
	for _, commit := range r.Commits {
		shared.size += protocol.Size(commit...)
	}
	position, err := c.ordered(ctx, shared, r.Header, func() (all []journal.Change, _ error) {
		m, err := c.caller(r.Header)
		if err != nil {
			return nil, err
		}
		for i, commit := range r.Commits {
			changes, err := c.permitted(m, commit)
			if err != nil {
				refused[i] = peer.NewError(err)
			}
			all = append(all, changes...)
		}
		return all, nil
	})
	if err != nil {
		return protocol.CommitResponse{}, err
	}
	return protocol.CommitResponse{Position: position, Refused: refused}, nil
}

// permitted returns the changes of a member's commit, without those of deleted topics, which
// nobody would remove again.
func (c *Controller) permitted(m protocol.Member, commit []protocol.Change) ([]journal.Change, error) {
	changes := make([]journal.Change, 0, len(commit))
	for _, change := range commit {
		if key := change.Key; protocol.IsLeadership(key) || key == metastore.KeyTerm || key == metastore.KeyEpoch || key == metastore.KeyRevision {
			return nil, fmt.Errorf("%w: only the controller changes journal key %q", backend.ErrNotController, key)
		}
		p, ofTopic := metastore.SplitTopicKey(change.Key)
		if ofTopic && !c.topics.exists(p.Topic) {
			continue
		}
		if ofTopic && p.Index >= 0 {
			if a, _ := protocol.ReadAssignment(c.Journal, p); a.Incarnation != m.Incarnation {
				return nil, fmt.Errorf("%w: partition %d of topic %s", backend.ErrNotLeader, p.Index, p.Topic)
			}
		}
		changes = append(changes, change.Journal())
	}
	return changes, nil
}

// named returns the caller's assignments that a request names.
func (c *Controller) named(r protocol.PartitionsRequest) map[backend.Partition]protocol.Assignment {
	found := map[backend.Partition]protocol.Assignment{}
	for p, term := range r.Terms {
		if a, _ := protocol.ReadAssignment(c.Journal, p); a.Incarnation == r.Incarnation && a.Term == term {
			found[p] = a
		}
	}
	return found
}

func (c *Controller) released(ctx context.Context, r protocol.PartitionsRequest) (protocol.Position, error) {
	return c.orderedByMember(ctx, r.Header, func(protocol.Member) (changes []journal.Change, _ error) {
		for p, a := range c.named(r) {
			changes = append(changes, protocol.Assignment{Term: a.Term, Epoch: a.Epoch}.Set(p))
		}
		return changes, nil
	})
}

func (c *Controller) raiseEpoch(ctx context.Context, r protocol.PartitionsRequest) (protocol.Position, error) {
	return c.orderedByMember(ctx, r.Header, func(protocol.Member) (changes []journal.Change, _ error) {
		named := c.named(r)
		if len(named) < len(r.Terms) {
			return nil, backend.ErrNotLeader
		}
		highest, err := readCounters(c.Journal)
		for p, a := range named {
			a.Epoch = leaderepoch.Next(max(a.Epoch, r.Above), c.Now())
			highest.epoch = max(highest.epoch, a.Epoch)
			changes = append(changes, a.Set(p))
		}
		return append(changes, highest.changes()...), err
	})
}
