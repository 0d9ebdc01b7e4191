// Package release finds the gateway's version in the build information of a binary.
package release

import (
	"cmp"
	"runtime/debug"
	"strings"
)

// Module is the path of the gateway's module.
const Module = "github.com/iggykafka/gateway"

// Latest is the newest release that this source includes. The changelog and the Helm chart name it too.
const Latest = "1.0.0-rc.9"

// Version returns the version of [Module], which is a dependency in a custom binary and the main
// module otherwise. A checkout without a version tag is the latest release, followed by "+devel".
func Version(info *debug.BuildInfo) string {
	version := info.Main.Version
	for _, dep := range info.Deps {
		if dep.Path == Module {
			version = cmp.Or(dep.Replace, dep).Version
		}
	}
	if version == "" || version == "(devel)" || strings.HasPrefix(version, "v0.0.0-") {
		return "v" + Latest + "+devel"
	}
	return version
}
