//go:build clients

package failover

import (
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/iggykafka/gateway/clienttest"
	"github.com/iggykafka/gateway/clienttest/internal/history"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/processtest"
)

// release030 is the commit of the first release with several active gateways.
const release030 = "6c5973b8"

// bugsOf030 are the errors that release 0.3.0 can give to a correct producer when a partition moves.
var bugsOf030 = []int16{kerr.InvalidTxnState.Code, kerr.OutOfOrderSequenceNumber.Code}

// released builds a commit's gateway from the Git history, unless the cache has it.
func released(t *testing.T, commit string) processtest.Program {
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil {
		t.Skipf("commit %s is missing, as in a shallow clone or a source archive: %v", commit, err)
	}
	dir := clienttest.Install(t, "gateway-"+commit, nil, func(dir string) {
		source, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
		clienttest.Command(t, "../..", "git", "archive", "--output", archive, commit)
		clienttest.Command(t, source, "tar", "-xf", archive)
		clienttest.Command(t, source, "env", "CGO_ENABLED=0", "go", "build", "-buildvcs=false", "-trimpath", "-o", dir+string(os.PathSeparator), "./app/kafka-gateway")
	})
	return processtest.Program(filepath.Join(dir, "kafka-gateway"))
}

// The manual replaces the controller last, which has new gateways call an old controller.
// The other order has old gateways call a new one.
func TestRollingUpgrade(t *testing.T) {
	old := released(t, release030)
	iggytest.EachOf(t, versions(iggytest.V09), func(t *testing.T, start iggytest.Start) {
		t.Run("controller last", func(t *testing.T) { testRollingUpgrade(t, start(t, iggytest.NoFsync()), old, false) })
		t.Run("new controller", func(t *testing.T) { testRollingUpgrade(t, start(t, iggytest.NoFsync()), old, true) })
	})
}

func testRollingUpgrade(t *testing.T, server iggytest.Server, old processtest.Program, newController bool) {
	d := newDeployment(t, server, endlessLease)
	for _, n := range d.nodes {
		n.program = old
	}
	d.start(d.nodes[:3]...)
	s := &scene{pair: pair{t: t}, several: d, server: server}
	order := append(d.members(), d.controller())
	s.workload = history.Start(t, history.Config{Brokers: d.brokers(), Topic: topic, Transactions: true, Copiers: true, Pause: 100 * time.Millisecond})
	queue := s.workload.StartQueue(t)
	for i, n := range order {
		s.run(fault{"upgrade of a gateway", func(s *scene) {
			d.stop(n, (*process).Terminate)
			s.workload.StartProducers()
			n.process, n.program = nil, program()
			d.start(n)
		}})
		if i == 0 && newController {
			// Both old gateways stop, so the new one has to take over. Then they join it.
			for _, n := range order[1:] {
				d.stop(n, (*process).Terminate)
			}
			require.Equal(t, n.id, d.settle().Controller)
			s.run(fault{"old gateways join", func(*scene) { d.start(order[1:]...) }})
		}
	}
	upgraded := time.Now()
	s.run(terminateNode.ofController())
	h, q := queue.Stop(t)
	h.Failures = slices.DeleteFunc(h.Failures, func(f history.Failure) bool { return slices.Contains(bugsOf030, f.Code) && f.At.Before(upgraded) })
	require.Empty(t, slices.Concat(h.Check(), q.Check()))
}
