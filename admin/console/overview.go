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

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/admin/internal/survey"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
	"github.com/iggykafka/gateway/internal/requests/faults"
)

// overviewTimeout limits the wait for the store. It is below pageTimeout, so that
// the gateway's own data is shown even if the store hangs.
const overviewTimeout = time.Second

// overviewPages builds the overview.
type overviewPages struct {
	store      Store
	groups     groupReader
	deployment deployment
	// These four may be nil.
	transactions transaction.Describer
	problems     problem.Lister
	replicas     replicastatus.Reporter
	faults       *faults.Rules

	node       *settings.Node
	mix        *Mix
	version    string
	registries registryAddresses
	dev        bool
	now        func() time.Time
}

type overviewPage struct {
	// Cluster is set if the user may describe the cluster. Others see only their topics and groups.
	Cluster   bool
	ClusterID string
	NodeID    int32
	Address   string // "" before the gateway listens
	Listeners []shownListener
	// Registry is the URL of the built-in schema registry, and OtherRegistry the one that the console is set to use.
	Registry, OtherRegistry string
	Dev                     bool
	Faults                  int // the fault rules that can still fire
	Version                 string
	Go                      string
	Dir                     backend.LogDir
	Nodes                   backend.StorageNodes  // of a storage cluster
	Gateways                *gatewayTable         // nil if this is the only active one
	Elsewhere               *onController         // nil if the groups are here
	Replica                 *replicastatus.Status // nil unless the gateway is one
	led                     map[int32]int
	Topics                  int
	Partitions              int64
	// Away is the reason why the store is unavailable, or "" if it has responded.
	Away       string
	States     []stateCount
	Groups     int
	Members    int
	GroupBytes int64
	Rebalances uint64
	// Requests is the rate of all APIs over the last minute, the period of the other rates.
	Requests float64
	// Checked is set if the page has asked for problems. Problems has those that were found, and Unlisted has an
	// entry for each gateway whose problems are unknown.
	Problems []problem.Problem
	Unlisted []problem.Problem
	Checked  bool
	Traffic  throughput
	Lagging  lagging
	Open     *openTransactions // nil if unknown
	Failed   failedQueues

	topics []backend.Topic
	groups []coordinator.Listing

	NodeSort sorting
}

// Fine reports whether the page has checked for problems, and shows nothing that is wrong.
func (p overviewPage) Fine() bool {
	return p.Checked && p.Faults == 0 && len(p.Problems)+len(p.Unlisted) == 0 && p.Away == "" && (p.Replica == nil || len(p.Replica.Problems) == 0) &&
		(p.Open == nil || p.Open.Long == nil) && p.Nodes.Reachable() == len(p.Nodes) && p.Failed.None()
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
func (op overviewPages) overview(ctx context.Context, r *http.Request) (any, error) {
	p := overviewPage{NodeID: op.node.ID, Version: op.version, Go: runtime.Version(), Dev: op.dev, Requests: op.mix.recent().One, Elsewhere: op.deployment.elsewhere(ctx, Root+"groups")}
	p.Cluster = mayDescribeCluster(ctx)
	if p.Cluster {
		p.Nodes = slices.Clone(backend.StorageNodesOf(op.store))
	}
	if op.faults != nil {
		p.Faults = op.faults.Active()
	}
	// These three may wait for other gateways, so they run beside the rest.
	report, problems := op.deployment.askTraffic(ctx, uuid.Nil), make(chan []problem.Problem, 1)
	p.Checked = p.Cluster && op.problems != nil
	if p.Checked {
		go func() { problems <- op.problems.ClusterProblems(ctx) }()
	}
	failed := make(chan failedQueues, 1)
	go func(controller *onController) { failed <- op.failedQueues(ctx, controller) }(p.Elsewhere)
	p.NodeSort = nodeColumns.sortAll(r, sortable{section: "storage", initial: "name"}, p.Nodes)
	host, port := op.node.Address()
	p.Registry, p.OtherRegistry = op.registries.builtinAt(host), op.registries.configured
	if port >= 0 {
		p.Address = net.JoinHostPort(host, strconv.Itoa(int(port)))
	}
	for _, l := range op.node.Listeners() {
		p.Listeners = append(p.Listeners, shownListener{Name: l.Name, Protocol: l.Protocol, Address: net.JoinHostPort(l.Host, strconv.Itoa(int(l.Port)))})
	}
	counts := survey.LiveGroups(op.groups.coordinator).Count()
	p.Members, p.GroupBytes, p.Rebalances = counts.Members, counts.Bytes, counts.Rebalances
	shown := map[coordinator.State]int{}
	if p.Cluster {
		maps.Copy(shown, counts.Groups) // in case the store does not respond
	}
	asking, cancel := context.WithTimeout(ctx, overviewTimeout)
	defer cancel()
	if err := op.fromStore(asking, &p, shown); err != nil {
		if ctx.Err() == context.Canceled {
			return nil, ctx.Err()
		}
		p.Away = "The storage backend took longer than " + overviewTimeout.String() + " to respond."
		if asking.Err() == nil {
			f, _ := explain(err)
			p.Away = f.Title + ": " + err.Error()
		}
	}
	p.Replica = replicaStatus(ctx, op.replicas)
	if op.deployment.gateways != nil && p.Cluster {
		p.Gateways = newGatewayTable(r, op.deployment.gateways.Membership(), p.led)
	}
	for _, s := range states {
		if shown[s] > 0 {
			p.States = append(p.States, stateCount{s, shown[s]})
			p.Groups += shown[s]
		}
	}
	if p.Elsewhere == nil && p.Away == "" {
		p.Open = op.openTransactions(ctx)
		p.Lagging = op.lagging(ctx, r, p.groups)
	}
	p.Traffic = op.throughput(r, report(), p.topics)
	p.Failed = <-failed
	if p.Checked {
		for _, found := range <-problems {
			if found.Kind == problem.Unknown {
				p.Unlisted = append(p.Unlisted, found)
			} else {
				p.Problems = append(p.Problems, found)
			}
		}
	}
	return p, nil
}

// fromStore adds the store's data to p. Once it has listed the groups, it replaces the counts in groups with its
// own, which include the groups that only have committed offsets.
func (op overviewPages) fromStore(ctx context.Context, p *overviewPage, groups map[coordinator.State]int) (err error) {
	p.ClusterID, err = op.store.ClusterID(ctx)
	if err != nil {
		return err
	}
	p.topics, err = visibleTopics(ctx, op.store)
	for _, t := range p.topics {
		p.Topics++
		p.Partitions += int64(t.Partitions)
	}
	if err != nil {
		return err
	}
	if op.deployment.gateways != nil {
		p.led = survey.CountLed(op.deployment.gateways, p.topics)
	}
	if p.Elsewhere == nil {
		p.groups, err = op.groups.allGroups(ctx)
	}
	if err != nil {
		return err
	}
	clear(groups)
	for _, l := range p.groups {
		groups[l.State]++
	}
	// This comes last, because only it needs a request to an Iggy server.
	p.Dir, err = op.store.LogDir(ctx)
	return err
}
