// Package tasks tracks the goroutines that the embedded store waits for before it closes its files.
//
// It differs from internal/util/tasks in one way, which the store relies on: a task can start another one
// while Stop is waiting. Say that the compactor rolls a segment just as the store closes. The roll starts a
// task that syncs the old segment, and waits for it without a deadline. The group of internal/util/tasks would
// drop that task, so the compactor would never return, and neither would Stop.
package tasks

import (
	"context"
	"sync"
)

// Group is the background goroutines of an open store.
type Group struct {
	running sync.WaitGroup
	ctx     context.Context
	cancel  context.CancelFunc
}

// New returns an empty group.
func New() *Group {
	g := new(Group)
	g.ctx, g.cancel = context.WithCancel(context.Background())
	return g
}

// Go runs a task in a goroutine, even if the group's context is already canceled.
func (g *Group) Go(task func()) { g.running.Go(task) }

// Context is canceled when the tasks must stop.
func (g *Group) Context() context.Context { return g.ctx }

// Stop cancels the tasks and waits for them.
func (g *Group) Stop() {
	g.cancel()
	g.running.Wait()
}
