package faults

import (
	"os/exec"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// Iggy 0.9 stops responding when it cannot write a message. Iggy 0.8 keeps running, which
// the tests of the backend cover.
func TestFullDiskOfIggy09(t *testing.T) {
	testFullDisk(t, iggytest.Real(t, iggytest.At(iggytest.V09), iggytest.SmallDisk()))
}

func testFullDisk(t *testing.T, iggy iggytest.DiskServer) {
	s := startScene(t, iggy, durable)
	for range 2 {
		iggy.FillDisk()
		s.awaitStall()
		iggy.FreeDisk()
		iggy.Kill()
		if real, ok := iggy.(*iggytest.Process); ok {
			out, err := exec.Command("../../scripts/repair-iggy-0.9.sh", real.Data()).CombinedOutput()
			require.NoError(t, err, "%s", out)
			t.Logf("%s", out)
		}
		iggy.Start()
		s.progress("restart after a full disk")
		s.commitsKept()
	}
	s.end()
}

// awaitStall waits until a producer gets no acknowledgement for two seconds.
func (s *scene) awaitStall() {
	counts, since := s.producers[0].counts(), time.Now()
	s.await("records are acknowledged although the disk is full", func() bool {
		if now := s.producers[0].counts(); now != counts {
			counts, since = now, time.Now()
		}
		return time.Since(since) > 2*time.Second
	})
}
