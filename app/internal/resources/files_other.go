//go:build !unix

package resources

// OpenFiles returns 0: there is no such limit, or no way to learn it.
func OpenFiles() int { return 0 }
