package app

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"
)

// version is set by release builds:
//
//	go build -ldflags "-X github.com/iggykafka/gateway/app.version=v1.2.3"
var version string

// buildVersion returns the version that the linker set, or else that of the main module.
func buildVersion() string {
	if info, ok := debug.ReadBuildInfo(); ok {
		return cmp.Or(version, info.Main.Version, "unknown")
	}
	return cmp.Or(version, "unknown")
}

// writeVersion prints the version and what the Go tool recorded about the build.
func writeVersion(w io.Writer) {
	fmt.Fprintf(w, "kafka-gateway %s\n%s\n", buildVersion(), runtime.Version())
	info, ok := debug.ReadBuildInfo()
	if !ok {
		return
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision", "vcs.time", "vcs.modified", "GOOS", "GOARCH":
			fmt.Fprintf(w, "%s %s\n", s.Key, s.Value)
		}
	}
}
