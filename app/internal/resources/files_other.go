//go:build !unix

package resources

// OpenFiles returns 0, which means that the limit on open files is unknown on this platform.
func OpenFiles() int { return 0 }
