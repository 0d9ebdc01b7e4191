// Package host runs the group state machines for the built-in coordinators. Around each
// group's [machine.Machine] it adds locking, a clock, waiting calls, limits across all groups
// and, for persistent groups, saving. A [Host] is a [coordinator.Coordinator]; packages memory
// and durable configure one each.
//
// # Locks
//
// One lock guards the map of groups, and is held only for lookup, insert and delete. Each
// group has its own lock. No call holds two group locks, or any lock while it waits or saves.
// The map's lock may be taken while a group's is held, but never the reverse. A deleted group
// is marked as removed under its own lock, and a call that finds the mark repeats its lookup.
//
// # Waiting
//
// A Join or Sync that has to wait holds no lock, and blocks on its own channel. While one
// waits, a timer applies its group's timeouts at every deadline. Unless groups are persistent (see
// [Kept]), a group without requests or waiting calls uses no CPU time.
//
// # Limits
//
// The total numbers of groups, members and bytes are atomic counters. The most that a request
// can add is reserved before the group sees it, so the limits hold exactly, however many
// groups grow at once. A request that would exceed a limit fails with COORDINATOR_NOT_AVAILABLE.
// Before it does, the expired members of all groups are removed (a "sweep"), at most once a second,
// and the request is retried.
package host

import (
	"sync"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/singleflight"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/consumer"
	"github.com/iggykafka/gateway/coordinator/group"
)

// Host runs groups. Create one with [New].
type Host struct {
	cfg       coordinator.Config
	env       consumer.Env
	settings  coordinator.GroupSettings // may be nil
	clock     Clock
	downtime  Downtime
	newID     func(coordinator.JoinRequest) string
	persister *persister // nil if a group is deleted when its last member leaves
	totals    totals
	sweeps    singleflight.Group
	lastSweep time.Time // when the last sweep ran

	listings listings // caches the result of List

	mu         sync.RWMutex
	groups     map[string]*entry
	mapChanges uint64   // counts insertions into groups and deletions from it
	order      []*entry // sorted by id, or nil; see [Host.sorted]
}

var _ coordinator.Coordinator = (*Host)(nil)

// Option configures a Host.
type Option func(*Host)

// WithClock replaces the system's clock.
func WithClock(c Clock) Option { return func(h *Host) { h.clock = c } }

// WithMemberIDs replaces the source of member ids, `<prefix>-<uuid>` by default. It is called
// from many goroutines, and must never return the same ID twice.
func WithMemberIDs(next func(coordinator.JoinRequest) string) Option {
	return func(h *Host) { h.newID = next }
}

// New returns a host without groups. The configuration must be valid. RetainClientIdentity
// defaults to off if it is auto.
func New(cfg coordinator.Config, opts ...Option) *Host {
	cfg.RetainClientIdentity = cfg.RetainClientIdentity.Or(coordinator.Off)
	c := &Host{
		cfg:      cfg.WithDefaults(),
		clock:    systemClock{},
		downtime: noDowntime,
		newID:    func(r coordinator.JoinRequest) string { return group.MemberID(r, uuid.New()) },
		groups:   make(map[string]*entry),
	}
	c.env = consumer.Env{
		Config:         &c.cfg,
		Assignors:      builtInAssignors(),
		Reserve:        func(u group.Usage) bool { return c.totals.reserve(&c.cfg, u) == u },
		AssignorFailed: func(string, string, error) {},
	}
	for _, opt := range opts {
		opt(c)
	}
	c.env.Keep = c.persister != nil // whether groups are persistent
	return c
}

// newMachine returns an empty group with this host's settings.
func (c *Host) newMachine(id string) *consumer.Group { return consumer.New(id, &c.env) }
