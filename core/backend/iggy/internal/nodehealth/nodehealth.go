// Package nodehealth tells an operator the state of the Iggy server or cluster: which nodes are down, which partitions
// have replicas that are behind, whether the journal is served, and whether another node may be restarted.
package nodehealth

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

const (
	// scanInterval is the time between two scans of the replicas, each of which takes a request for every topic.
	// recheckInterval applies while some replica is behind.
	scanInterval, recheckInterval = 15 * time.Second, 3 * time.Second
	// shownPartitions is the number of partitions that a message names.
	shownPartitions = 5
)

// Server is what a Monitor needs of a driver.Driver that has started.
type Server interface {
	Capabilities() driver.Capabilities
	StreamNames(context.Context) ([]string, error)
	Up() bool
}

// Monitor is safe for concurrent use.
type Monitor struct {
	server Server
	caps   driver.Capabilities
	// ownStreams returns the streams that the gateway uses.
	ownStreams func() []string
	// behind has the partitions that both of the last two scans have found behind. It is nil while that is unknown.
	behind atomic.Pointer[[]driver.Placement]
}

// New returns a monitor that sends no request until Run or CheckRestart.
func New(server Server, ownStreams func() []string) *Monitor {
	return &Monitor{server: server, caps: server.Capabilities(), ownStreams: ownStreams}
}

// Run scans the replicas until ctx ends, whenever due returns true.
func (m *Monitor) Run(ctx context.Context, due func() bool) {
	if m.caps.Replicas == nil {
		return
	}
	var suspects []driver.Placement
	for pause := recheckInterval; backoff.Sleep(ctx, pause) == nil; {
		pause = recheckInterval
		if !due() {
			continue
		}
		all, err := m.placements(ctx, false)
		if err != nil {
			m.behind.Store(nil)
			pause = scanInterval
			continue
		}
		found := behindOf(all)
		m.behind.Store(new(common(found, suspects))) // a new partition has no replica in sync for a moment
		suspects = found
		if len(found) == 0 {
			pause = scanInterval
		}
	}
}

// placements describes the partitions of all streams, or of the gateway's own if its user may not list the others.
func (m *Monitor) placements(ctx context.Context, compare bool) ([]driver.Placement, error) {
	streams, err := m.server.StreamNames(ctx)
	if driver.Code(err) == ierror.UnauthorizedCode {
		streams, err = m.ownStreams(), nil
	}
	if err != nil {
		return nil, err
	}
	return m.caps.Replicas.Placements(ctx, slices.Compact(slices.Sorted(slices.Values(streams))), compare)
}

func behindOf(all []driver.Placement) []driver.Placement {
	return matching(all, func(p driver.Placement) bool { return len(p.Behind) > 0 })
}

// splitOnlyCopies separates the partitions with a single copy, which has no other one to catch up with.
func splitOnlyCopies(behind []driver.Placement) (replicated, single []driver.Placement) {
	replicated = matching(behind, func(p driver.Placement) bool { return p.Copies > 1 })
	single = matching(behind, func(p driver.Placement) bool { return p.Copies <= 1 })
	return replicated, single
}

func matching(all []driver.Placement, matches func(driver.Placement) bool) []driver.Placement {
	return slices.DeleteFunc(slices.Clone(all), func(p driver.Placement) bool { return !matches(p) })
}

// common returns those of the latest partitions that are among the earlier ones.
func common(latest, earlier []driver.Placement) []driver.Placement {
	known := map[string]bool{}
	for _, p := range earlier {
		known[nameOf(p)] = true
	}
	return matching(latest, func(p driver.Placement) bool { return known[nameOf(p)] })
}

// UnderReplicated returns the number of partitions with a replica that is not in sync. known is false unless the last
// scan has succeeded.
func (m *Monitor) UnderReplicated() (count int, known bool) {
	if behind := m.behind.Load(); behind != nil {
		return len(*behind), true
	}
	return 0, false
}

// Causes returns the problems of the cluster. It sends no request.
func (m *Monitor) Causes() (causes []problem.Cause) {
	if m.caps.Cluster == nil {
		return nil
	}
	nodes := m.caps.Cluster.Status()
	if down := describeDown(nodes); down != "" {
		causes = append(causes, problem.Cause{
			Kind: problem.StorageNodeDown, Message: "cannot reach " + down,
			Remedy: "start or reconnect what is down, and restart no other node until cluster can-restart allows it",
		})
	}
	behind := m.behind.Load()
	if behind == nil {
		return causes
	}
	// A node that is down is behind in all its partitions, and has been reported.
	unexplained := matching(*behind, func(p driver.Placement) bool {
		return slices.ContainsFunc(nodes, func(n backend.StorageNode) bool { return n.Reachable && slices.Contains(p.Behind, n.Name) })
	})
	catchingUp, unserved := splitOnlyCopies(unexplained)
	if len(unserved) > 0 {
		causes = append(causes, problem.Cause{Kind: problem.ReplicasBehind, Message: "sees " + describeUnserved(unserved), Remedy: unservedRemedy})
	}
	if len(catchingUp) > 0 {
		causes = append(causes, problem.Cause{
			Kind: problem.ReplicasBehind, Message: "sees " + describeBehind(catchingUp),
			Remedy: "restart no node meanwhile; a node that has been down catches up by itself, and otherwise see its log, its disk and its connections to the other nodes",
		})
	}
	return causes
}

var (
	errNoPrimary = errors.New("the journal has no primary in the Iggy cluster; start the nodes that are down, and check the connections between the nodes")
	errRefused   = errors.New("the Iggy server keeps refusing the journal; see its log")
)

// JournalFailure returns an error if Iggy responds, but has long stopped serving the journal. It sends no request.
func (m *Monitor) JournalFailure() error {
	switch {
	case m.caps.Refusals == nil || !m.server.Up() || !m.caps.Refusals.PriorityRefused():
		return nil
	case m.caps.Cluster == nil:
		return errRefused
	}
	return errNoPrimary
}

// describeDown names the unreachable nodes, or returns "".
func describeDown(nodes backend.StorageNodes) string {
	var down []string
	for _, n := range nodes {
		if !n.Reachable {
			down = append(down, fmt.Sprintf("%s at %s", n.Name, n.Address))
		}
	}
	if down == nil {
		return ""
	}
	return fmt.Sprintf("Iggy's %s %s", english.PluralWord(len(down), "node", ""), english.WordSeries(down, "and"))
}

// describeBehind names the first partitions, those without a primary first.
func describeBehind(behind []driver.Placement) string {
	inSync := func(p driver.Placement) int { return p.Copies - len(p.Behind) }
	sorted := slices.SortedStableFunc(slices.Values(behind), func(a, b driver.Placement) int { return inSync(a) - inSync(b) })
	return fmt.Sprintf("replicas behind in %s: %s", english.Plural(len(behind), "Iggy partition", ""), firstOf(sorted, func(p driver.Placement) string {
		if inSync(p) == 0 {
			return nameOf(p) + " (no primary)"
		}
		return withNodesBehind(p)
	}))
}

// unservedRemedy leaves the decision to the operator, because a node that is still loading a partition looks the same.
const unservedRemedy = "wait if that node has just started with its data; if it has a new disk, those records are lost, " +
	"so save the topic's other partitions, delete it, and create it again with a replication factor of 3"

// describeUnserved names the first partitions whose only copy is not in sync, and their nodes.
func describeUnserved(unserved []driver.Placement) string {
	return fmt.Sprintf("no primary for %s with only one copy: %s", english.Plural(len(unserved), "Iggy partition", ""), firstOf(unserved, withNodesBehind))
}

func withNodesBehind(p driver.Placement) string {
	return fmt.Sprintf("%s (on %s)", nameOf(p), english.WordSeries(p.Behind, "and"))
}

func firstOf(all []driver.Placement, describe func(driver.Placement) string) string {
	var shown []string
	for _, p := range all[:min(len(all), shownPartitions)] {
		shown = append(shown, describe(p))
	}
	if more := len(all) - len(shown); more > 0 {
		return fmt.Sprintf("%s and %d more", strings.Join(shown, ", "), more)
	}
	return strings.Join(shown, ", ")
}

func nameOf(p driver.Placement) string {
	return fmt.Sprintf("%s/%s/%d", p.Topic.Stream, p.Topic.Name, p.Partition)
}
