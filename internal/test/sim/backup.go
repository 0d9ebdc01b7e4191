package sim

import (
	"math/rand/v2"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// Backup copies the embedded store's files. restore is Kill, and replaces the files with that copy.
func (g *Gateway) Backup() (restore func()) {
	everything := vfs.CrashCloneCfg{UnsyncedDataPercent: 100, RNG: rand.New(rand.NewPCG(0, 0))} // #nosec G404 -- it has no choice to make
	saved := g.disk.files.CrashClone(everything)
	return func() {
		g.Kill()
		g.disk = &disk{files: saved.CrashClone(everything), boot: g.disk.boot + 1}
	}
}
