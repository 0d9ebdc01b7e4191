package routed

import (
	"context"
	"errors"
	"time"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
)

// pageBytes is the size at which a page of group states is full.
const pageBytes = 4 << 20

type groupCommits struct {
	Group    string
	Commits  []backend.Commit
	Admitted bool // see backend.WithAdmittedOffsets
}

type offsetQuery struct {
	Group      string
	Partitions optional[backend.Partition]
}

type groupState struct {
	Group string
	State optional[byte]
}

type groupPage struct {
	Groups []groupState
	More   bool
}

// expiry is the request of ExpireOffsets. The callback keep cannot be sent, so the caller evaluates it for each topic.
type expiry struct {
	Group  string
	Before time.Time
	// Topics has the topics whose offsets may expire, unless All is set. So a topic that the caller does not know yet
	// keeps its offsets.
	Topics map[string]bool
	All    bool
}

// optional is a slice for which nil and empty remain different when it is sent. gob decodes both as nil.
type optional[T any] struct {
	Present bool
	Items   []T
}

func optionalOf[T any](items []T) optional[T] { return optional[T]{items != nil, items} }

func (o optional[T]) slice() []T {
	if o.Present && o.Items == nil {
		return []T{}
	}
	return o.Items
}

var (
	newProducerID = newMethod("NewProducerID", controllerRead, func(s Store, ctx context.Context, _ peer.Empty) (int64, error) {
		return s.NewProducerID(ctx) // it counts as a read, because an ID that nobody receives does no harm
	})
	commitOffsets = newMethod("CommitOffsets", offsetsWrite, func(s Store, ctx context.Context, r groupCommits) (peer.Empty, error) {
		if r.Admitted {
			ctx = backend.WithAdmittedOffsets(ctx)
		}
		return peer.Empty{}, s.CommitOffsets(ctx, r.Group, r.Commits)
	})
	admitOffsets = newMethod("AdmitOffsets", controllerRead, func(s Store, ctx context.Context, r groupCommits) (peer.Empty, error) {
		return peer.Empty{}, s.AdmitOffsets(ctx, r.Group, r.Commits)
	})
	fetchOffsets = newMethod("FetchOffsets", controllerRead, func(s Store, ctx context.Context, r offsetQuery) (map[backend.Partition]backend.CommittedOffset, error) {
		return s.FetchOffsets(ctx, r.Group, r.Partitions.slice())
	})
	offsetGroups = newMethod("OffsetGroups", controllerRead, func(s Store, ctx context.Context, _ peer.Empty) ([]string, error) {
		return s.OffsetGroups(ctx)
	})
	deleteOffsets = newMethod("DeleteOffsets", offsetsWrite, func(s Store, ctx context.Context, group string) (peer.Empty, error) {
		return peer.Empty{}, s.DeleteOffsets(ctx, group)
	})
	expireOffsets = newMethod("ExpireOffsets", offsetsWrite, func(s Store, ctx context.Context, r expiry) (int, error) {
		return s.ExpireOffsets(ctx, r.Group, r.Before, func(topic string) bool { return !r.All && !r.Topics[topic] })
	})
	saveGroup = newMethod("SaveGroup", controllerWrite, func(s Store, ctx context.Context, r groupState) (peer.Empty, error) {
		return peer.Empty{}, s.SaveGroup(ctx, r.Group, r.State.slice())
	})
	listGroups = newMethod("ListGroups", controllerRead, pageOfGroups)
)

// NewProducerID implements backend.Producers.
func (b *Backend) NewProducerID(ctx context.Context) (int64, error) {
	return newProducerID.onController(ctx, b, peer.Empty{})
}

// CommitOffsets implements backend.Offsets.
func (b *Backend) CommitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	// Once the local store has queued the commit, the connection's next one may begin, and a retry could overwrite it.
	queued := false
	local := backend.WithQueued(ctx, func() {
		queued = true
		backend.Queued(ctx)
	})
	if err := b.Store.CommitOffsets(local, group, commits); queued || !scaleout.Refused(err) {
		return err
	}
	ctx = backend.WithQueued(ctx, func() {})
	// A context's values are not sent. OffsetLimitFor reveals whether ctx comes from backend.WithAdmittedOffsets.
	_, err := commitOffsets.onController(ctx, b, groupCommits{group, commits, backend.OffsetLimitFor(ctx, 1) > 1})
	return err
}

// AdmitOffsets implements backend.OffsetLimit.
func (b *Backend) AdmitOffsets(ctx context.Context, group string, commits []backend.Commit) error {
	_, err := admitOffsets.onController(ctx, b, groupCommits{Group: group, Commits: commits})
	return err
}

// FetchOffsets implements backend.Offsets.
func (b *Backend) FetchOffsets(ctx context.Context, group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error) {
	offsets, err := fetchOffsets.onController(ctx, b, offsetQuery{group, optionalOf(ps)})
	if offsets == nil && err == nil {
		offsets = map[backend.Partition]backend.CommittedOffset{}
	}
	return offsets, err
}

// OffsetGroups implements backend.Offsets.
func (b *Backend) OffsetGroups(ctx context.Context) ([]string, error) {
	return offsetGroups.onController(ctx, b, peer.Empty{})
}

// DeleteOffsets implements backend.Offsets.
func (b *Backend) DeleteOffsets(ctx context.Context, group string) error {
	_, err := deleteOffsets.onController(ctx, b, group)
	return err
}

// SaveGroup implements backend.Groups.
func (b *Backend) SaveGroup(ctx context.Context, group string, state []byte) error {
	_, err := saveGroup.onController(ctx, b, groupState{group, optionalOf(state)})
	return err
}

// ExpireOffsets implements backend.Groups.
func (b *Backend) ExpireOffsets(ctx context.Context, group string, before time.Time, keep func(topic string) bool) (int, error) {
	if left, err := b.Store.ExpireOffsets(ctx, group, before, keep); !scaleout.Refused(err) {
		return left, err
	}
	request := expiry{Group: group, Before: before, Topics: map[string]bool{}, All: keep == nil}
	if keep != nil {
		topics, err := b.AllTopics(ctx)
		if err != nil {
			return 0, err
		}
		for _, t := range topics {
			if !keep(t.Name) {
				request.Topics[t.Name] = true
			}
		}
	}
	return expireOffsets.onController(ctx, b, request)
}

// EachGroup implements backend.Groups.
func (b *Backend) EachGroup(ctx context.Context, each func(group string, state []byte) error) error {
	began := false
	err := b.Store.EachGroup(ctx, func(group string, state []byte) error {
		began = true
		return each(group, state)
	})
	if began || !scaleout.Refused(err) {
		return err
	}
	for from := ""; ; {
		page, err := listGroups.onController(ctx, b, from)
		if err != nil {
			return err
		}
		for _, g := range page.Groups {
			if err := each(g.Group, g.State.slice()); err != nil {
				return err
			}
			from = g.Group + "\x00"
		}
		if !page.More {
			return nil
		}
	}
}

// pageOfGroups returns the first groups whose names are not below from.
func pageOfGroups(s Store, ctx context.Context, from string) (page groupPage, err error) {
	size, full := 0, errors.New("the page is full")
	err = s.EachGroup(ctx, func(group string, state []byte) error {
		switch {
		case group < from:
			return nil
		case size >= pageBytes:
			return full
		}
		page.Groups = append(page.Groups, groupState{group, optionalOf(state)})
		size += len(group) + len(state)
		return nil
	})
	if page.More = errors.Is(err, full); page.More {
		return page, nil
	}
	return page, err
}
