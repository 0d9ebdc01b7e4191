//go:build race

package sim

import "runtime"

// limitCores works around https://go.dev/issue/78156: a bubble's timers share one context of the
// race detector, which crashes if two cores fire them at once.
func limitCores() { runtime.GOMAXPROCS(1) }
