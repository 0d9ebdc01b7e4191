package app

import (
	"cmp"
	"fmt"
	"io"
	"runtime"
	"runtime/debug"

	"github.com/iggykafka/gateway/internal/program/release"
)

// version is set by release builds:
//
//	go build -ldflags "-X github.com/iggykafka/gateway/app.version=v1.2.3"
var version string

// readBuild returns what the Go tool recorded about the build.
func readBuild() *debug.BuildInfo {
	if info, ok := debug.ReadBuildInfo(); ok {
		return info
	}
	return &debug.BuildInfo{GoVersion: runtime.Version()}
}

// buildVersion returns the version that the linker set, or else that of the gateway's module.
func buildVersion(info *debug.BuildInfo) string {
	return cmp.Or(version, release.Version(info))
}

// writeVersion prints the gateway's version and the details of the build. For a custom binary that
// imports the gateway, it also prints the path and version of that binary's main module.
func writeVersion(w io.Writer, info *debug.BuildInfo) {
	fmt.Fprintf(w, "kafka-gateway %s\n%s\n", buildVersion(info), info.GoVersion)
	if main := info.Main; main.Path != "" && main.Path != release.Module {
		fmt.Fprintf(w, "module %s %s\n", main.Path, main.Version)
	}
	for _, s := range info.Settings {
		switch s.Key {
		case "vcs.revision", "vcs.time", "vcs.modified", "GOOS", "GOARCH":
			fmt.Fprintf(w, "%s %s\n", s.Key, s.Value)
		}
	}
}
