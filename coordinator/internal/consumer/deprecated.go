package consumer

import (
	"github.com/iggykafka/gateway/coordinator/internal/group"
)

// Spoiled is the former name of [Group.Dirty].
//
// Deprecated: Use [Group.Dirty].
func (g *Group) Spoiled() bool { return g.Dirty() }

// Unsaved is the former name of [Group.TakeUnsaved].
//
// Deprecated: Use [Group.TakeUnsaved].
func (g *Group) Unsaved() group.Unsaved { return g.TakeUnsaved() }
