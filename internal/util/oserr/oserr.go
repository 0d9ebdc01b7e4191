// Package oserr recognizes the operating system's errors by their Unix names, also on Windows.
package oserr

import (
	"errors"
	"slices"
	"syscall"
)

// Is reports whether err is errno, or an error that means the same on this system. On Windows, package
// syscall has the Unix names, but no system call returns them.
func Is(err error, errno syscall.Errno) bool {
	return errors.Is(err, errno) || slices.ContainsFunc(equivalents[errno], func(same syscall.Errno) bool { return errors.Is(err, same) })
}
