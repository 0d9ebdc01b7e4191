package iggytest

import (
	"bytes"
	"errors"
	"fmt"
	"testing"
	"time"
)

// CatchUpTime is how long a real cluster must be idle, so that a node that has rejoined can repair its partitions. No
// request shows when the repair is complete. Until then, a node of the prerelease does not count for the quorum, and
// the loss of another node stops the partition permanently.
const CatchUpTime = 4 * time.Second

// Recovers runs a subtest that waits until a cluster has a leader and all its nodes accept logins,
// and reports whether it passed. The prerelease may never get there after a fault. For a real cluster
// of that version, the subtest is then skipped, so that its caller can go on with other checks.
//
// It asks the nodes directly, so a bug in the gateway cannot cause a skip.
func Recovers(t *testing.T, c Cluster, name string) bool {
	t.Helper()
	return recovers(t, c, name, func(leaders int, refusals error) bool { return leaders == 1 && refusals == nil })
}

// ElectsLeader is Recovers for a test that can do without one node.
func ElectsLeader(t *testing.T, c Cluster, name string) bool {
	t.Helper()
	return recovers(t, c, name, func(leaders int, _ error) bool { return leaders == 1 })
}

// recovers probes the nodes in a subtest until done accepts the result, or startTimeout has passed.
func recovers(t *testing.T, c Cluster, name string, done func(leaders int, refusals error) bool) (recovered bool) {
	t.Helper()
	r, real := c.(roster)
	if !real {
		r = c.(*FakeNodes).roster
	}
	t.Run(name, func(t *testing.T) {
		for end := time.Now().Add(startTimeout); ; time.Sleep(probeInterval) {
			if real && r.version == V09 {
				r.skipIfExited(t)
			}
			leaders, refusals := r.survey()
			switch recovered = done(leaders, refusals); {
			case recovered:
				return
			case time.Now().Before(end):
			case real && r.version == V09:
				t.Skipf("a known bug of the prerelease: after %v, %d nodes lead. Refused logins: %v", startTimeout, leaders, refusals)
			default:
				t.Fatalf("after %v, %d nodes lead. Refused logins: %v", startTimeout, leaders, refusals)
			}
		}
	})
	return recovered
}

// skipIfExited skips the test if a node has exited because of a known bug of the prerelease: after a restart, it can
// reject its own metadata log as corrupt.
func (r roster) skipIfExited(t *testing.T) {
	for i, n := range r.nodes {
		p := n.(*realNode).process
		if p.exited() && bytes.Contains(tail(p.output), []byte("interior WAL corruption")) {
			_ = p.kill() // it reports the exit
			t.Skipf("a known bug of the prerelease: node %d exits with interior WAL corruption", i)
		}
	}
}

// exited reports whether the server has ended by itself.
func (p *process) exited() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.run == nil {
		return false
	}
	select {
	case <-p.run.ended:
		return true
	default:
		return false
	}
}

// survey counts the leaders, and returns the errors of the nodes that accept no login.
func (r roster) survey() (leaders int, refusals error) {
	for i, n := range r.nodes {
		leads, err := r.probe(n.Address())
		if err != nil {
			refusals = errors.Join(refusals, fmt.Errorf("node %d: %w", i, err))
		}
		if leads {
			leaders++
		}
	}
	return leaders, refusals
}
