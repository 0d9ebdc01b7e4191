// Package release finds the gateway's version in the build information of a binary.
package release

import (
	"cmp"
	"regexp"
	"runtime/debug"
)

// Module is the path of the gateway's module.
const Module = "github.com/iggykafka/gateway"

// Latest is the newest release that this source includes. The changelog and the Helm chart name it too.
const Latest = "1.0.0-rc.10"

// Next is the version that this source will become. The changelog has the steps for upgrading to it.
const Next = "1.0.0"

// commitDigits is the length of a commit in a version.
const commitDigits = 8

// Version returns the version of [Module], which is a dependency in a custom binary and the main
// module otherwise. A build without a version tag is [Next], followed by "+devel" and by its commit if that is known.
func Version(info *debug.BuildInfo) string {
	version := info.Main.Version
	for _, dep := range info.Deps {
		if dep.Path == Module {
			version = cmp.Or(dep.Replace, dep).Version
		}
	}
	if version == "" || version == "(devel)" {
		return "v" + Next + "+devel"
	}
	if match := pseudoVersion.FindStringSubmatch(version); match != nil {
		return "v" + Next + "+devel." + match[1][:commitDigits]
	}
	return version
}

// pseudoVersion matches the end of the version that Go gives to a commit without a tag: a time, and the commit.
var pseudoVersion = regexp.MustCompile(`[-.]\d{14}-([0-9a-f]{12})(\+dirty)?$`)
