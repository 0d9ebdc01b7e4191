package group

import (
	"github.com/iggykafka/gateway/coordinator"
)

// NewKept is the former name of [NewPersistent].
//
// Deprecated: Use [NewPersistent].
func NewKept(id string, cfg *coordinator.Config) *Group { return NewPersistent(id, cfg) }

// Spoiled is the former name of [Group.Dirty].
//
// Deprecated: Use [Group.Dirty].
func (g *Group) Spoiled() bool { return g.Dirty() }

// Unsaved is the former name of [Group.TakeUnsaved].
//
// Deprecated: Use [Group.TakeUnsaved].
func (g *Group) Unsaved() Unsaved { return g.TakeUnsaved() }
