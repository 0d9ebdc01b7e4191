package console

import (
	"context"
	"maps"
	"net"
	"net/http"
	"runtime"
	"slices"
	"strconv"
	"time"

	"github.com/iggykafka/gateway/admin/internal/leaders"
	"github.com/iggykafka/gateway/admin/internal/livegroups"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/common/replicastatus"
)

const (
	// shownKeys is how many APIs the overview lists.
	shownKeys = 8
	// overviewTimeout limits the wait for the store. It is below pageTimeout, so that
	// the gateway's own data is shown even if the store hangs.
	overviewTimeout = time.Second
)

type overviewPage struct {
	// Cluster is set if the user may describe the cluster. Others see only their topics and groups.
	Cluster    bool
	ClusterID  string
	NodeID     int32
	Address    string // "" before the gateway listens
	Listeners  []shownListener
	Version    string
	Go         string
	Dir        backend.LogDir
	Nodes      backend.StorageNodes  // of a storage cluster
	Gateways   *gatewayTable         // nil if this is the only active one
	Elsewhere  *onController         // nil if the groups are here
	Replica    *replicastatus.Status // nil unless the gateway is one
	led        map[int32]int
	Topics     int
	Partitions int64
	// Away is the reason why the store is unavailable, or "".
	Away       string
	States     []stateCount
	Groups     int
	Members    int
	GroupBytes int64
	Rebalances uint64
	Mix        mix
	APIs       int

	StateSort, NodeSort, RateSort sorting
}

// shownListener is one of several listeners.
type shownListener struct {
	Name, Protocol, Address string
	// Only on the security page.
	Mechanisms  []string
	Connections int64
}

type stateCount struct {
	State coordinator.State
	Count int
	Share float64
}

var stateColumns = columns[stateCount]{
	"state":  by(func(s stateCount) int { return slices.Index(states, s.State) }),
	"groups": by(func(s stateCount) int { return s.Count }),
}

var nodeColumns = columns[backend.StorageNode]{
	"name":    by(func(n backend.StorageNode) string { return n.Name }),
	"address": by(func(n backend.StorageNode) string { return n.Address }),
	"state": by(func(n backend.StorageNode) int {
		switch {
		case !n.Reachable:
			return 2
		case !n.Leader:
			return 1
		}
		return 0
	}),
}

// overview shows the gateway's own data even if the store is unreachable.
func (c *Console) overview(ctx context.Context, r *http.Request) (any, error) {
	p := overviewPage{NodeID: c.Node.ID, Version: c.Version, Go: runtime.Version(), Mix: c.Mix.recent(), APIs: len(c.APIs), Elsewhere: c.elsewhere(ctx, Root+"groups")}
	if p.Cluster = mayDescribeCluster(ctx); p.Cluster {
		p.Nodes = slices.Clone(backend.StorageNodesOf(c.Store))
	}
	p.NodeSort = nodeColumns.sortAll(r, sortable{section: "storage", initial: "name"}, p.Nodes)
	if host, port := c.Node.Address(); port >= 0 {
		p.Address = net.JoinHostPort(host, strconv.Itoa(int(port)))
	}
	for _, l := range c.Node.Listeners() {
		p.Listeners = append(p.Listeners, shownListener{Name: l.Name, Protocol: l.Protocol, Address: net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))})
	}
	p.Mix.Rates = p.Mix.Rates[:min(len(p.Mix.Rates), shownKeys)]
	p.RateSort = rateColumns.sortAll(r, sortable{section: "mix", initial: "-five"}, p.Mix.Rates)
	counts := livegroups.Of(c.Groups).Count()
	p.Members, p.GroupBytes, p.Rebalances = counts.Members, counts.Bytes, counts.Rebalances
	shown := map[coordinator.State]int{}
	if p.Cluster {
		maps.Copy(shown, counts.Groups) // in case the store does not respond
	}
	asking, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	if err := c.fromStore(asking, &p, shown); err != nil {
		if ctx.Err() == context.Canceled {
			return nil, ctx.Err()
		}
		p.Away = "The storage backend took longer than " + overviewTimeout.String() + " to respond."
		if asking.Err() == nil {
			f, _ := explain(err)
			p.Away = f.Title + ": " + err.Error()
		}
	}
	p.Replica = c.replicaStatus(ctx)
	if c.gateways != nil && p.Cluster {
		p.Gateways = newGatewayTable(r, c.gateways.Membership(), p.led)
	}
	for _, s := range states {
		if s != offsetsOnly || p.Away == "" {
			p.States = append(p.States, stateCount{State: s, Count: shown[s]})
			p.Groups += shown[s]
		}
	}
	for i := range p.States {
		if p.Groups > 0 {
			p.States[i].Share = float64(p.States[i].Count) / float64(p.Groups)
		}
	}
	p.StateSort = stateColumns.sortAll(r, sortable{section: "groups", initial: "state"}, p.States)
	return p, nil
}

// fromStore adds the store's data, including groups that only have offsets.
func (c *Console) fromStore(ctx context.Context, p *overviewPage, groups map[coordinator.State]int) (err error) {
	if p.ClusterID, err = c.Store.ClusterID(ctx); err != nil {
		return err
	}
	topics, err := c.visibleTopics(ctx)
	for _, t := range topics {
		p.Topics++
		p.Partitions += int64(t.Partitions)
	}
	if err != nil {
		return err
	}
	if c.gateways != nil {
		p.led = leaders.Count(c.gateways, topics)
	}
	var all []coordinator.Listing
	if p.Elsewhere == nil {
		all, err = c.allGroups(ctx)
	}
	if err != nil {
		return err
	}
	clear(groups)
	for _, l := range all {
		groups[l.State]++
	}
	// This comes last, because only it needs a request to an Iggy server.
	p.Dir, err = c.Store.LogDir(ctx)
	return err
}
