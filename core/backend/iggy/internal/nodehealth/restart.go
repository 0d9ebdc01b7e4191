package nodehealth

import (
	"context"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/internal/health/restartcheck"
)

// leastRedundant is the lowest number of copies of which one may be missing.
const leastRedundant = 3

// CheckRestart implements restartcheck.Checker.
func (m *Monitor) CheckRestart(ctx context.Context) restartcheck.Verdict {
	if m.caps.Replicas == nil {
		return restartcheck.NoCluster
	}
	nodes := len(m.caps.Cluster.Status())
	if nodes < leastRedundant {
		return restartcheck.Verdict{Final: true, Reasons: []string{fmt.Sprintf("the Iggy cluster has %d nodes, and needs both for every write", nodes)}}
	}
	if obstacle := m.nodeObstacle(); obstacle != "" {
		return unsafe(obstacle)
	}
	all, err := m.placements(ctx, true)
	if err != nil {
		return unsafe(fmt.Sprint("the replicas cannot be checked: ", err))
	}
	behind, unserved := splitOnlyCopies(behindOf(all))
	if len(behind) > 0 {
		return unsafe("there are " + describeBehind(behind))
	}
	if obstacle := m.nodeObstacle(); obstacle != "" { // a node may have failed during the scan
		return unsafe(obstacle)
	}
	reasons := []string{fmt.Sprintf("all %d Iggy nodes respond, and all replicas of %s are in sync", nodes, english.Plural(len(all), "Iggy partition", ""))}
	// No wait would help these, so they must not hold up a rolling restart.
	if few := matching(all, func(p driver.Placement) bool { return p.Copies < leastRedundant }); len(few) > 0 {
		reasons = append(reasons, "partitions with fewer than three copies pause while one of their nodes is down: "+firstOf(few, nameOf))
	}
	if len(unserved) > 0 {
		reasons = append(reasons, "there is "+describeUnserved(unserved)+"; "+unservedRemedy)
	}
	return restartcheck.Verdict{Safe: true, Reasons: reasons}
}

// nodeObstacle returns why the state of the nodes forbids a restart, or "".
func (m *Monitor) nodeObstacle() string {
	nodes := m.caps.Cluster.Status()
	switch down, returning := describeDown(nodes), m.caps.Replicas.Returning(); {
	case down != "":
		return "the gateway cannot reach " + down
	case !nodes.HasQuorum():
		return "the Iggy cluster has no leader"
	case returning != nil:
		return fmt.Sprintf("the gateway has only just connected to Iggy's %s %s", english.PluralWord(len(returning), "node", ""), english.WordSeries(returning, "and"))
	}
	return ""
}

func unsafe(reason string) restartcheck.Verdict {
	return restartcheck.Verdict{Reasons: []string{reason}}
}
