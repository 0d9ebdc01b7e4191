package altersharegroupoffsets

import (
	"context"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/share/shareapi"
)

// group is the share group whose offsets one request sets. If the group does not exist, the request creates it. But
// even an empty share group keeps groups of other types from using its ID. So the creation is put off until a topic
// has passed every check, and is undone if no offset could be stored.
type group struct {
	offsets shareapi.Offsets
	id      string
	missing bool // the group does not exist yet
	// unused is set if the request has created the group, and has not set an offset since.
	unused    bool
	createErr error // fails the whole request
}

// reset sets start offsets, and first creates the group if it is missing.
func (g *group) reset(ctx context.Context, topic backend.Topic, starts map[int32]int64, windows map[int32][]byte) error {
	if g.missing {
		g.createErr = g.offsets.Create(ctx, g.id)
		if g.createErr != nil {
			return g.createErr
		}
		g.missing, g.unused = false, true
	}
	err := g.offsets.Service.Import(ctx, g.id, topic, starts, windows)
	if err == nil {
		g.unused = false
	}
	return err
}

// removeIfUnused undoes the creation if no offset could be stored, as at the limit of stored state.
// The coordinator keeps a group that a member has joined meanwhile. If the removal fails, the group
// expires as any empty group does.
func (g *group) removeIfUnused(ctx context.Context) {
	if g.unused {
		g.offsets.Remover.Remove(ctx, g.id)
	}
}
