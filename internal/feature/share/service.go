// Package share delivers the records of partitions to share groups (KIP-932), and stores what the
// groups have acknowledged.
//
// The state of a share partition belongs to the partition, not to the group's coordinator: nothing
// here knows the members of a group, only their share sessions. Package window has the state
// machine. This package adds the log, the clock and the store.
//
// An acknowledgement takes effect in memory at once, and is confirmed when it is stored. A crash
// therefore only brings back records whose acknowledgement was not confirmed.
package share

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/format"
	"github.com/iggykafka/gateway/internal/feature/share/window"
)

const (
	// tick is the interval at which locks expire in partitions that no request visits.
	tick = 500 * time.Millisecond
	// sweepInterval is the interval at which the state of deleted topics is removed.
	sweepInterval = time.Minute
)

// Store is what the service needs of a backend.
type Store interface {
	backend.Topics
	backend.Logs
	backend.Entries
}

// Filter reports whether a record filter covers a topic.
type Filter func(topic string) bool

// Deps are the dependencies of a Service.
type Deps struct {
	Store Store
	// Config returns a group's present configuration. It does not block.
	Config  func(group string) Config
	Filters []Filter
	Log     *zap.Logger
}

// Member identifies a member of a share group.
type Member struct{ Group, ID string }

// Service holds the share partitions of a gateway. It is safe for concurrent use.
type Service struct {
	// Sessions are the members' share sessions. Closing one releases its member's locks.
	Sessions *Sessions

	store      Store
	config     func(group string) Config
	log        partitionLog
	partitions *registry
	saver      *saver
	letters    *deadLetters

	stop    context.CancelFunc
	workers sync.WaitGroup
}

// New returns a service that Start makes ready.
func New(d Deps) *Service {
	s := &Service{store: d.Store, config: d.Config, log: newPartitionLog(d.Store), partitions: newRegistry(), stop: func() {}}
	s.Sessions = newSessions(s.releaseAll)
	s.saver = newSaver(d.Store, s.partitions.encode, d.Log)
	s.letters = newDeadLetters(d, s.saver)
	return s
}

// Start loads the stored state.
func (s *Service) Start(ctx context.Context) error {
	entries, err := s.store.Entries(ctx, format.KindSharePartition)
	if err != nil {
		return fmt.Errorf("load share partitions: %w", err)
	}
	for name, value := range entries {
		p, err := decode(name, value)
		if err != nil {
			return fmt.Errorf("load share partition %q: %w", name, err)
		}
		s.partitions.add(p)
		s.saver.loaded(p.key, value)
		s.letters.notice(p)
	}
	life, stop := context.WithCancel(context.WithoutCancel(ctx))
	s.stop = stop
	s.workers.Go(func() { s.saver.run(life) })
	s.workers.Go(func() { s.letters.run(life) })
	s.workers.Go(func() { every(life, tick, s.expireLocks) })
	s.workers.Go(func() { every(life, sweepInterval, func() { s.dropDeletedTopics(life) }) })
	return nil
}

// Stop ends the background work. Every confirmed acknowledgement is stored already.
func (s *Service) Stop() {
	s.stop()
	s.workers.Wait()
}

func every(ctx context.Context, interval time.Duration, do func()) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ticker.C:
			do()
		case <-ctx.Done():
			return
		}
	}
}

// Acknowledge applies a member's acknowledgements for one partition, all or none. They may be
// confirmed to the member once the commit has succeeded.
func (s *Service) Acknowledge(m Member, id backend.Partition, acks []window.Ack) (commit *Commit, err error) {
	p := s.partitions.get(key{m.Group, id})
	if p == nil {
		return nil, backend.ErrUnknownPartition
	}
	cfg, now := s.config(m.Group).Config, time.Now()
	commit = s.change(p, func(w *window.Window) bool {
		expired := w.Expire(cfg, now)
		err = w.Acknowledge(cfg, m.ID, now, acks)
		return expired || err == nil
	})
	return commit, err
}

// change runs a transition. If that reports a change, it returns the commit that will store it.
func (s *Service) change(p *partition, transition func(*window.Window) bool) *Commit {
	if !p.change(transition) {
		return nil
	}
	s.letters.notice(p)
	return s.saver.save(p.key)
}

func (s *Service) releaseAll(m Member) {
	cfg := s.config(m.Group).Config
	for _, p := range s.partitions.ofGroup(m.Group) {
		s.change(p, func(w *window.Window) bool { return w.ReleaseAll(cfg, m.ID) })
	}
}

func (s *Service) expireLocks() {
	now := time.Now()
	for _, group := range s.partitions.groupNames() {
		cfg := s.config(group).Config
		for _, p := range s.partitions.ofGroup(group) {
			s.change(p, func(w *window.Window) bool { return w.Expire(cfg, now) })
		}
	}
}

func (s *Service) dropDeletedTopics(ctx context.Context) {
	for _, group := range s.partitions.groupNames() {
		for _, topic := range s.partitions.topicsOf(group) {
			if _, err := s.store.TopicByID(ctx, topic); errors.Is(err, backend.ErrUnknownTopic) {
				s.saver.save(s.partitions.removeTopic(group, topic)...)
			}
		}
	}
}
