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

// PermittedPort describes the port to choose after an operating system has refused one with EACCES.
// Windows has no privileged ports, but reserves ranges that can change at each boot.
func PermittedPort(goos string) string {
	if goos == "windows" {
		return `another port, outside the ranges that Hyper-V or WSL has reserved, which "netsh interface ipv4 show excludedportrange protocol=tcp" lists`
	}
	return "a port above 1023"
}
