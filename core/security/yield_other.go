//go:build !linux

package security

import "runtime"

// yield lets other goroutines run.
func yield() { runtime.Gosched() }
