//go:build !linux

package filerange

import (
	"errors"
	"syscall"
)

// Supported reports whether this system can send ranges of files.
const Supported = false

// New fails on this system.
func New(uintptr, int64, int, func(error)) (*Range, error) { return nil, errors.ErrUnsupported }

func (r *Range) closeFile() {}

// Send fails on this system.
func (r *Range) Send(syscall.RawConn) (int, error) { return 0, errors.ErrUnsupported }
