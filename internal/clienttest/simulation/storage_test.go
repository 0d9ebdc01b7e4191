//go:build synctests

package simulation

import (
	"strings"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/sim"
)

// storageFaults happen to the records of a specimen. One round in four begins with one. It writes
// while all is well, strikes, and leaves a check for when the deployment has recovered. A second fault
// may come in between, or the whole next round.
var storageFaults = []fault{
	{"large record on a narrow link", onIggy, narrowLink},
	{"message damaged", storesBatches, damageMessage},
	{"end of a log lost", both(storesBatches, singleServer), loseEnd},
	{"segments expire", storesBatches, expireSegments},
}

// afterRecovery checks and deletes a specimen at the end of this round, or of the next if late is true.
func (s *specimen) afterRecovery(late bool, check func()) {
	due := s.rounds
	if late {
		due = min(due+1, rounds)
	}
	s.checks[due] = append(s.checks[due], func() {
		s.log.Infof("check %s", s.name)
		check()
		s.delete()
	})
}

// reportsSpecimen recognizes the log lines about what has happened to one.
func reportsSpecimen(line string) bool { return strings.Contains(line, specimenPrefix) }

// narrowLink writes and reads a record that takes two request timeouts to cross.
func narrowLink(t target) effect {
	const rate = 512 << 10
	s := t.run.newSpecimen()
	s.initialize()
	leader := s.leader()
	healOut, healBack := t.run.Network.Narrow(leader.IP, sim.IggyIP, rate), t.run.Network.Narrow(sim.IggyIP, leader.IP, rate)
	w := s.write(padded("large", int(rate*t.run.plan.Lease.Seconds())))
	s.expect(w, 1)
	s.afterRecovery(false, func() {
		values, _ := s.read(w.end(), s.write("next").end(), 1)
		require.Len(s.t, values, 1, "duplicated: the large record of %s", s.name)
	})
	return effect{func() { healOut(); healBack() }, afterHealing(atOnce), func() bool { return true }}
}
