// Package feature describes the cluster features of KIP-584, which ApiVersions
// reports and clients use to choose a protocol.
//
// This package is for authors of handlers whose protocol clients discover through a feature.
//
// The module that implements a feature declares it by providing an [Out]. Levels are
// fixed while the gateway runs.
package feature

import (
	"cmp"
	"fmt"
	"slices"
)

// Feature is one versioned feature.
type Feature struct {
	Name string
	// Min and Max are the range of levels whose protocols the gateway serves.
	Min, Max int16
	// Level is the finalized level. 0 means that the feature is disabled.
	Level int16
}

// Metadata is metadata.version at the level of Kafka 4.4 (4.4-IV2). The gateway has no
// metadata log, but tools read this feature to learn which release a cluster matches.
func Metadata() Feature { return Feature{Name: "metadata.version", Min: 33, Max: 33, Level: 33} }

// List returns [Metadata] and the declared features, sorted by name. It fails if a
// name is declared twice or a level is outside its range.
func List(declared []Feature) ([]Feature, error) {
	all := append(slices.Clone(declared), Metadata())
	slices.SortFunc(all, func(a, b Feature) int { return cmp.Compare(a.Name, b.Name) })
	for i, f := range all {
		if i > 0 && all[i-1].Name == f.Name {
			return nil, fmt.Errorf("feature %q is declared twice", f.Name)
		}
		if f.Min < 0 || f.Level < f.Min || f.Level > f.Max {
			return nil, fmt.Errorf("feature %q: level %d is outside the range %d to %d", f.Name, f.Level, f.Min, f.Max)
		}
	}
	return all, nil
}
