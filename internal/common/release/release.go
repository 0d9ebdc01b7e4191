// Package release finds the gateway's version in the build information of a binary.
package release

import (
	"cmp"
	"runtime/debug"
)

// Module is the path of the gateway's module.
const Module = "github.com/iggykafka/gateway"

// Version returns the version of [Module], which is a dependency in a custom
// binary and the main module otherwise. That of a local checkout is "(devel)".
func Version(info *debug.BuildInfo) string {
	for _, dep := range info.Deps {
		if dep.Path == Module {
			return cmp.Or(cmp.Or(dep.Replace, dep).Version, "(devel)")
		}
	}
	return info.Main.Version
}
