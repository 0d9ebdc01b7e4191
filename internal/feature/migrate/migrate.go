// Package migrate copies topics, records, committed offsets, ACLs and quotas from one Kafka
// cluster to another. It is an ordinary client of both, and never writes to the source.
//
// With the same offsets, the target's topics are mirrors, and batches are imported as they are. The
// target refuses an import that does not begin at its log end offset, so that is all the progress.
//
// With translated offsets, each batch is copied in three steps: announce it in the state topic, send
// it, and store the offset that the target gave it. Package state has the invariants that make this
// exact across kills, late writes and concurrent runs. Whenever the outcome of a send is in doubt,
// readTail compares the end of the target's log with the announced batches.
package migrate

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/internal/feature/migrate/cluster"
	"github.com/iggykafka/gateway/internal/feature/migrate/state"
)

// DefaultStateTopic is the topic on the target that holds the progress and the offset map.
const DefaultStateTopic = "__kafka_gateway_migration"

// Options apply to all operations.
type Options struct {
	// StateTopic defaults to DefaultStateTopic.
	StateTopic string
	// Offsets is the mode. If it is empty, a new migration is Translated, and any other keeps its mode.
	Offsets Offsets
	// Selection chooses the topics and groups. If it is empty, Plan and Run take all, and the
	// other operations take those of earlier runs.
	Selection Selection
	// SkipACLs and SkipQuotas leave those out.
	SkipACLs, SkipQuotas bool
	// TargetUser is the migration's user on the target: empty without authentication, and * if only the target knows it.
	TargetUser string
	// ReplicationFactor is that of new topics. Zero is the target's default.
	ReplicationFactor int16
	// Timeout is how long temporary errors are retried. Zero is no limit.
	Timeout time.Duration
	// Waiting, unless nil, gets temporary errors that last. It may be called concurrently.
	Waiting func(error)
}

// Migration is a source and a target. It runs one operation.
type Migration struct {
	options        Options
	source, target *cluster.Cluster
	log            *state.Log // nil until the state topic exists
	clones         []*cluster.Cluster
}

// New returns a Migration that connects as the clients do. Translate and Promote need no source.
func New(source, target *kgo.Client, o Options) (m *Migration, err error) {
	o.StateTopic, o.ReplicationFactor = cmp.Or(o.StateTopic, DefaultStateTopic), cmp.Or(o.ReplicationFactor, -1)
	m = &Migration{options: o}
	if m.target, err = cluster.New(target, cluster.Options{Name: "target", Timeout: o.Timeout, Waiting: o.Waiting}, cluster.ImportOptions()...); err != nil {
		return nil, err
	}
	if source != nil {
		if m.source, err = cluster.New(source, cluster.Options{Name: "source", Timeout: o.Timeout, Waiting: o.Waiting}); err != nil {
			m.target.Close()
			return nil, err
		}
	}
	return m, nil
}

// Close closes the connections.
func (m *Migration) Close() {
	for _, c := range append(m.clones, m.source, m.target) {
		if c != nil {
			c.Close()
		}
	}
}

// clone returns a client for another goroutine, which Close closes.
func (m *Migration) clone(c *cluster.Cluster) (*cluster.Cluster, error) {
	clone, err := c.Clone()
	if err == nil {
		m.clones = append(m.clones, clone)
	}
	return clone, err
}

// readState brings the state up to date, if the target has the state topic.
func (m *Migration) readState(ctx context.Context, target cluster.Metadata) error {
	if m.log != nil {
		return m.log.Refresh(ctx)
	}
	topic, exists := target.Topics[m.options.StateTopic]
	if !exists {
		return nil
	}
	client, err := m.clone(m.target)
	if err == nil {
		m.log, err = state.Open(ctx, client, topic)
	}
	return err
}

// state returns the state, which is empty before the first run.
func (m *Migration) state() *state.State {
	if m.log == nil {
		return &state.State{}
	}
	return &m.log.State
}

// open reads the state, and checks that the two sides belong together.
func (m *Migration) open(ctx context.Context) (source, target cluster.Metadata, err error) {
	if target, err = m.target.Metadata(ctx); err != nil {
		return source, target, err
	}
	if source, err = m.source.Metadata(ctx); err != nil {
		return source, target, err
	}
	if sameCluster(source, target) {
		return source, target, fmt.Errorf("the source and the target are the same cluster, %s", source.ID)
	}
	if err := m.readState(ctx, target); err != nil {
		return source, target, err
	}
	if s := m.state(); s.Started() && s.Claim.Source != source.ID {
		return source, target, fmt.Errorf("the state topic %s belongs to a migration from cluster %s, but the source is cluster %s; "+
			"choose another --state-topic for another source", m.options.StateTopic, s.Claim.Source, source.ID)
	}
	if given := m.options.Offsets; given != "" && given != m.offsets() {
		return source, target, fmt.Errorf("the migration in the state topic %s was started with --offsets %s, which cannot be changed; "+
			"to start over, delete that topic and the copies on the target", m.options.StateTopic, m.offsets())
	}
	return source, target, nil
}

// openTarget reads the state of a migration that has been started.
func (m *Migration) openTarget(ctx context.Context) (target cluster.Metadata, err error) {
	if target, err = m.target.Metadata(ctx); err != nil {
		return target, err
	}
	if err := m.readState(ctx, target); err != nil {
		return target, err
	}
	return target, m.requireStarted()
}

// copyOf returns the state of a target topic, or nil if it is not a copy.
func (m *Migration) copyOf(target cluster.Topic) *state.Topic {
	if known := m.state().Topics[target.Name]; known != nil && known.Target == target.ID {
		return known
	}
	return nil
}

// sameCluster also compares topic IDs, because a new cluster may have been given the old one's ID.
func sameCluster(a, b cluster.Metadata) bool {
	if a.ID != b.ID {
		return false
	}
	for name, t := range a.Topics {
		if other, exists := b.Topics[name]; exists && !t.Internal {
			return t.ID == other.ID
		}
	}
	return len(a.Topics) == 0 && len(b.Topics) == 0
}

// ErrNotStarted is returned by operations that need an earlier run.
var ErrNotStarted = errors.New("no migration has been started")

func (m *Migration) requireStarted() error {
	if m.state().Started() {
		return nil
	}
	return fmt.Errorf("%w: the target has no state in the topic %s", ErrNotStarted, m.options.StateTopic)
}

// fatal reports whether an error ends the operation, rather than the work on one object.
func fatal(ctx context.Context, err error) bool {
	return err != nil && (ctx.Err() != nil || errors.As(err, new(*cluster.TimeoutError)))
}
