package coordinatortest

import (
	"context"
	"maps"
	"slices"

	"github.com/iggykafka/gateway/coordinator"
)

// SharePartitions implements [coordinator.SharePartitions] for one goroutine.
type SharePartitions struct {
	State map[string][]coordinator.ShareOffset // by group
	Err   error                                // fails every call
}

// Groups implements [coordinator.SharePartitions].
func (p *SharePartitions) Groups(context.Context) ([]string, error) {
	return slices.Sorted(maps.Keys(p.State)), p.Err
}

// Offsets implements [coordinator.SharePartitions].
func (p *SharePartitions) Offsets(_ context.Context, group string) ([]coordinator.ShareOffset, error) {
	return p.State[group], p.Err
}

// Delete implements [coordinator.SharePartitions].
func (p *SharePartitions) Delete(_ context.Context, group string) (existed bool, err error) {
	if p.Err != nil {
		return false, p.Err
	}
	_, existed = p.State[group]
	delete(p.State, group)
	return existed, nil
}
