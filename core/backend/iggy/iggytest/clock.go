package iggytest

import (
	"debug/elf"
	"fmt"
	"path/filepath"
	"testing"
	"time"
)

// Skew puts the server's clock ahead by whole seconds, or behind if d is negative. A real server
// needs libfaketime and dynamic linking for that, and the test is skipped without them.
func Skew(d time.Duration) Option {
	return func(o *options) { o.skew = d }
}

// clockEnvironment returns the variables that give a real server its skew.
func (o options) clockEnvironment(t testing.TB, binary string) []string {
	if o.skew == 0 {
		return nil
	}
	libraries, _ := filepath.Glob("/usr/lib/*/faketime/libfaketimeMT.so.1") // the pattern is valid
	if len(libraries) == 0 {
		t.Skip("iggytest: a real server with a skewed clock needs libfaketime")
	}
	if isStatic(binary) {
		t.Skip("iggytest: libfaketime cannot skew the clock of a statically linked server")
	}
	return []string{"LD_PRELOAD=" + libraries[0], fmt.Sprintf("FAKETIME=%+d", o.skew/time.Second), "FAKETIME_DONT_FAKE_MONOTONIC=1"}
}

// isStatic reports whether a program is linked statically, as the servers in Apache's images are.
func isStatic(program string) bool {
	file, err := elf.Open(program)
	if err != nil { // such as a script that starts the server
		return false
	}
	defer file.Close()
	return file.Section(".interp") == nil
}
