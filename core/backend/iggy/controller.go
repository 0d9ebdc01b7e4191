package iggy

import (
	"context"
	"fmt"
	"slices"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"golang.org/x/sync/errgroup"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/control"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/fence"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/member"
	"github.com/iggykafka/gateway/core/backend/iggy/journal"
	"github.com/iggykafka/gateway/core/topicconfig"
)

// surveyInterval is the time between two checks for the topic changes of native clients.
const surveyInterval = 500 * time.Millisecond

// controller is the side of a gateway that holds the journal. It owns the topics, the groups and
// the producer ids, and lets package control serve the members. One goroutine calls acquire,
// start and becomeReady, in that order.
type controller struct {
	*environment
	member *member.Member

	journal   atomic.Pointer[journal.Journal]
	control   *control.Controller
	clusterID string
	loaded    chan struct{} // closed when environment.owner is set
	// coordinating is true once the coordinators run. ready is closed when Membership shows that.
	coordinating atomic.Bool
	ready        chan struct{}
}

func newController(e *environment, m *member.Member) *controller {
	return &controller{environment: e, member: m, loaded: make(chan struct{}), ready: make(chan struct{})}
}

// acquire follows the journal until this gateway holds it.
func (c *controller) acquire(ctx context.Context) error {
	opts := c.journalOptions()
	opts.PeerAddress, opts.Deployment = c.opts.ScaleOut.Peers.Address(), c.member
	own, err := journal.OpenDriver(ctx, c.guard.Protect(c.server), opts)
	if err != nil {
		return fmt.Errorf("iggy.internal_stream: %w", err)
	}
	c.journal.Store(own)
	return nil
}

func (c *controller) acquired() bool { return c.journal.Load() != nil }

// holds reports whether the journal's lease is within its grace. It does not wait for a renewal.
func (c *controller) holds() bool {
	own := c.journal.Load()
	return own != nil && own.Confirmed()
}

// inOffice reports whether the coordinators run, and requests may wait for the journal's lease.
func (c *controller) inOffice() bool { return c.coordinating.Load() && c.journal.Load().Awaitable() }

// start serves the members, and then reads the topics. Their leases cannot wait for that.
func (c *controller) start(ctx context.Context) error {
	own := c.journal.Load()
	c.member.Promote(own) // before any write, which may be slow
	meta, clusterID, err := c.openAsHolder(ctx, own)
	if err != nil {
		return c.journalError(err)
	}
	c.clusterID = clusterID
	scaleOut := c.opts.ScaleOut
	c.control, err = control.Start(ctx, control.Config{NodeID: scaleOut.NodeID, Incarnation: c.id, LeaseTime: c.cfg.leaseTime()},
		control.Deps{Journal: own, Peers: scaleOut.Peers, Log: c.log, Now: c.opts.Now, Clients: c.server.Capabilities().Peers})
	if err != nil {
		return c.journalError(err)
	}
	configs, err := privateCopy(c.configs)
	if err != nil {
		return err
	}
	o := c.newOwner(c.holderLease(meta), meta, configs, c.newEpoch)
	publisher := catalog.NewPublisher(meta, c.guard, c)
	if err := retry(ctx, func() error { _, err := o.catalog.Load(ctx, publisher); return err }); err != nil {
		return c.streamError(err)
	}
	c.owner.Store(o)
	close(c.loaded)
	c.tasks.Repeat(surveyInterval, func(ctx context.Context) {
		_ = o.catalog.Refresh(ctx, time.Now().Add(-surveyInterval/2)) // the next round tries again
	})
	return nil
}

// privateCopy returns topic configs whose defaults change independently. The shared ones follow
// the member's cache, which lags behind the journal.
func privateCopy(configs Resolver) (Resolver, error) {
	if shared, ok := configs.(*topicconfig.Catalog); ok {
		return shared.With(shared.Defaults())
	}
	return configs, nil
}

// becomeReady tells all gateways that the coordinators run.
func (c *controller) becomeReady(ctx context.Context) error {
	c.coordinating.Store(true)
	if err := c.control.Ready(ctx); err != nil {
		return err
	}
	if err := retry(ctx, func() error { return c.member.Sync(ctx) }); err != nil {
		return err
	}
	close(c.ready)
	return nil
}

// newEpoch is catalog.Deps.NewEpoch.
func (c *controller) newEpoch(ctx context.Context) (fence.Epoch, error) {
	term, err := c.control.NewTerm(ctx)
	return fence.NewTerm(c.clusterID, term, true).First(), unavailable(err)
}

// refreshTopics handles refreshCall.
func (c *controller) refreshTopics(ctx context.Context, r refreshRequest) (catalog.Statistics, error) {
	if !c.acquired() {
		return catalog.Statistics{}, backend.ErrNotController
	}
	if err := await(ctx, c.loaded); err != nil {
		return catalog.Statistics{}, err
	}
	return c.owner.Load().catalog.ForSubscriber(ctx, r.WithTotals)
}

// SetTopics implements catalog.Leaders.
func (c *controller) SetTopics(ctx context.Context, partitions map[uuid.UUID]int32) error {
	return c.control.SetTopics(ctx, partitions)
}

// Quiesce implements catalog.Leaders. A gateway that is assigned a partition later knows by then
// that the topic is being deleted.
func (c *controller) Quiesce(ctx context.Context, topic backend.Topic) error {
	ctx, cancel := context.WithTimeout(ctx, 2*c.cfg.RequestTimeout)
	defer cancel()
	if err := c.member.Sync(ctx); err != nil {
		return unavailable(err)
	}
	view := c.member.View()
	var leaders []int32
	for i := range topic.Partitions {
		if id := view.Leader(backend.Partition{Topic: topic.ID, Index: i}).ID; !slices.Contains(leaders, id) {
			leaders = append(leaders, id)
		}
	}
	calls, ctx := errgroup.WithContext(ctx)
	for _, g := range view.Membership().Gateways {
		if slices.Contains(leaders, g.ID) || slices.Contains(leaders, backend.NoGateway) { // any of them may be releasing it
			calls.Go(func() error {
				if _, err := drainCall.Call(ctx, c.opts.ScaleOut.Peers, view.PeerAddress(g.ID), topic.ID); err != nil {
					return fmt.Errorf("topic %s cannot be deleted while gateway %d may write to it: %w", topic.Name, g.ID, err)
				}
				return nil
			})
		}
	}
	return unavailable(calls.Wait())
}

// close releases the journal, if the gateway holds it. The goroutine that starts it has ended.
func (c *controller) close() error {
	if c.control != nil {
		c.control.Stop()
	}
	if own := c.journal.Load(); own != nil {
		return own.Close()
	}
	return nil
}
