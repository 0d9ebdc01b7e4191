// Package fullness names the limits that all clients of a gateway share and that their leftovers can
// use up, so that an operator learns of one before it refuses anything.
//
// It imports nothing, because the coordinators and the backends use it. Package fullnessmetric
// exports its values.
package fullness

// Limit names a shared limit. It is the value of a metric's label.
type Limit string

// The shared limits.
const (
	GroupMemory      Limit = "group_memory"
	Groups           Limit = "groups"
	CommittedOffsets Limit = "committed_offsets"
	ShareGroups      Limit = "share_groups"
	RegistryVersions Limit = "registry_versions"
	RegistryBytes    Limit = "registry_bytes"
)

// Ratios says how much of each limit is used: 0 is nothing, and 1 is all. It lacks a limit whose use is unknown.
type Ratios map[Limit]float64

// Of returns the ratio of a limit that is used.
func Of[N int | int64](used, limit N) float64 { return float64(used) / float64(limit) }

// Reporter is the optional capability of a coordinator or a backend that has shared limits.
type Reporter interface {
	// Fullness does no I/O, and may be called before the start and after the shutdown.
	Fullness() Ratios
}
