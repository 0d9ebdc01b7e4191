//go:build synctests

package alerts

import (
	"math/rand/v2"
	"testing"
	"time"
)

func TestFileSystemShutsDown(t *testing.T) {
	evaluate(t, func(t *testing.T, s *scraper) {
		g := deploy(t, s, embedded()).Controller()
		s.expectNoneSoFar(time.Minute)
		g.ShutDownFileSystem()
		s.expect(2*time.Minute, "VolumeNeedsMount", "NoneActive", "Problem")
		g.DetachVolume(rand.New(rand.NewPCG(1, 1)), 100)
		g.Start()
		s.expect(3 * time.Minute)
	})
}
