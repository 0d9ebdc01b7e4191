package sim

// Backup copies the embedded store's files. restore is Kill, and replaces the files with that copy.
func (g *Gateway) Backup() (restore func()) {
	saved := g.disk.files.Copy()
	return func() {
		g.Kill()
		g.disk = &disk{files: saved.Copy(), boot: g.disk.boot + 1}
	}
}
