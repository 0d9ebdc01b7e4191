package main

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// deployment is the gateway processes on one pair of Iggy streams.
type deployment struct {
	binary, iggy, stream string
	lease                time.Duration
	log                  io.Writer
	secret               string
	standby              bool // iggy.standby instead of scale_out
	detached             bool // add does not wait for the gateway

	running map[int32]*localServer // by node ID, which is never reused
	lastID  int32
	stops   []func()
}

// newDeployment returns a deployment with scale_out that has no gateways yet.
func (s *scaleOut) newDeployment(iggy string) *deployment {
	return &deployment{
		binary: s.gateway, iggy: iggy, stream: newTopicName(), lease: s.lease, log: s.log,
		secret: rand.Text() + rand.Text(), running: map[int32]*localServer{},
	}
}

// stop kills all gateways.
func (d *deployment) stop() {
	for _, stop := range d.stops {
		stop()
	}
}

// grow adds gateways until there are n, and waits until they are listed and share the partitions.
func (d *deployment) grow(ctx context.Context, n int) (layout, error) {
	for len(d.running) < n {
		if err := d.add(ctx); err != nil {
			return layout{}, err
		}
	}
	return d.awaitBalance(ctx)
}

func (d *deployment) add(ctx context.Context) error {
	d.lastID++
	id := strconv.Itoa(int(d.lastID))
	g, err := newLocalServer("gateway "+id, d.binary)
	if err != nil {
		return err
	}
	g.log, g.detached, g.cmd.Args = d.log, d.detached, append(g.cmd.Args, "--node_id", id)
	if err := d.configure(g); err != nil {
		g.stop()
		return err
	}
	if err := g.runGateway(ctx, d.iggy, d.stream); err != nil {
		return err
	}
	d.running[d.lastID], d.stops = g, append(d.stops, g.stop)
	return nil
}

// configure gives a gateway its mode and its secret.
func (d *deployment) configure(g *localServer) error {
	if d.standby {
		g.cmd.Args = append(g.cmd.Args, "--iggy.standby=true", "--iggy.lease_time", d.lease.String())
		return nil
	}
	file := filepath.Join(g.dir, "secret")
	g.cmd.Args = append(g.cmd.Args, "--scale_out.enabled=true", "--scale_out.secret_file", file, "--iggy.lease_time", d.lease.String())
	return os.WriteFile(file, []byte(d.secret), 0o600)
}

// signal stops a gateway.
func (d *deployment) signal(id int32, s syscall.Signal) error {
	g := d.running[id]
	delete(d.running, id)
	return g.cmd.Process.Signal(s)
}

func (d *deployment) ids() []int32 { return slices.Sorted(maps.Keys(d.running)) }

// bootstrap returns the newest gateway.
func (d *deployment) bootstrap() *target { return d.running[slices.Max(d.ids())].target }

// layout is a deployment as Metadata shows it. The deployment has at most one topic.
type layout struct {
	controller int32
	gateways   []int32 // sorted
	leaders    []int32 // by partition
}

// awaitBalance waits until the running gateways, and no others, share the partitions evenly.
func (d *deployment) awaitBalance(ctx context.Context) (layout, error) {
	c, err := d.bootstrap().dial(ctx)
	if err != nil {
		return layout{}, err
	}
	defer c.Close()
	for {
		l, err := readLayout(c)
		if err != nil || l.balancedAmong(d.ids()) {
			return l, err
		}
		if !wait(ctx, 50*time.Millisecond) {
			return l, fmt.Errorf("wait for gateways %v to share the partitions: %w; Metadata lists %v with %v", d.ids(), ctx.Err(), l.gateways, l.counts())
		}
	}
}

func readLayout(c *conn) (layout, error) {
	resp, err := c.Conn.Call(&kmsg.MetadataRequest{Version: 9})
	if err != nil {
		return layout{}, err
	}
	meta := resp.(*kmsg.MetadataResponse)
	var l layout
	for _, b := range meta.Brokers {
		l.gateways = append(l.gateways, b.NodeID)
	}
	slices.Sort(l.gateways)
	for _, t := range meta.Topics {
		if t.IsInternal {
			continue
		}
		l.leaders = make([]int32, len(t.Partitions))
		for _, p := range t.Partitions {
			l.leaders[p.Partition] = p.Leader
		}
	}
	l.controller, err = findController(c)
	return l, err
}

// findController returns the group coordinator, or -1. Metadata may name any gateway while there is
// no controller.
func findController(c *conn) (int32, error) {
	resp, err := c.Conn.Call(&kmsg.FindCoordinatorRequest{Version: 1, CoordinatorKey: "bench"})
	if err != nil {
		return -1, err
	}
	found := resp.(*kmsg.FindCoordinatorResponse)
	if err = kerr.ErrorForCode(found.ErrorCode); kerr.IsRetriable(err) {
		return -1, nil
	}
	return found.NodeID, err
}

// counts returns the number of partitions of each leader.
func (l layout) counts() map[int32]int {
	counts := map[int32]int{}
	for _, id := range l.leaders {
		counts[id]++
	}
	return counts
}

func (l layout) balancedAmong(ids []int32) bool {
	counts, least, led := l.counts(), len(l.leaders)/len(ids), 0
	for _, id := range ids {
		if counts[id] < least || counts[id] > least+1 {
			return false
		}
		led += counts[id]
	}
	return led == len(l.leaders) && slices.Equal(l.gateways, ids) && slices.Contains(ids, l.controller)
}
