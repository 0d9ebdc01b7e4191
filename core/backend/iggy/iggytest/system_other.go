//go:build !linux

package iggytest

import (
	"errors"
	"os"
	"syscall"
)

// Iggy runs only on Linux. On other systems, find returns no binary, so tests skip the real server.
var errNotLinux = errors.New("iggytest: iggy-server runs on Linux only")

func endWithParent() *syscall.SysProcAttr { return nil }
func terminate(*os.Process) error         { return errNotLinux }
func pause(*os.Process) error             { return errNotLinux }
func resume(*os.Process) error            { return errNotLinux }

func memoryRoot() string { return "" }
