package embedded

import (
	"errors"
	"fmt"

	"github.com/cockroachdb/pebble/v2"

	"github.com/iggykafka/gateway/core/backend"
)

const (
	// groupsPerPage and groupsPageBytes bound the memory of Store.EachGroup, which reads groups in
	// pages. A page ends when it reaches either this number of groups or this number of bytes.
	groupsPerPage   = 1000
	groupsPageBytes = 1 << 20
)

// groupStore keeps the states of groups in the metadata store, a Pebble database.
type groupStore struct {
	meta *meta
	disk *diskGuard
}

// savedGroup is a group as EachGroup reports it.
type savedGroup struct {
	name  string
	state []byte // nil: none was saved
}

// save stores a group's state, or deletes the stored one if state is nil.
func (gs groupStore) save(group string, state []byte) error {
	if state == nil {
		// An "acknowledged" write survives kill -9, and with storage.sync also a power failure.
		return gs.meta.set(groupStateKey(group), nil, acknowledged)
	}
	if len(state) > backend.MaxGroupState {
		return fmt.Errorf("%w: the state of group %q has %d bytes", backend.ErrTooLarge, group, len(state))
	}
	if err := gs.disk.checkMetadataSpace(); err != nil {
		return err
	}
	value := append(make([]byte, 0, 1+len(state)), valueVersion)
	return gs.meta.set(groupStateKey(group), append(value, state...), acknowledged)
}

// page returns the next page of groups in name order, beginning at the name start.
// It reads saved states and committed offsets from one Pebble snapshot.
func (gs groupStore) page(start string) (page []savedGroup, err error) {
	offsets, err := gs.meta.syncedIter(plainKey(keyOffset))
	if err != nil {
		return nil, err
	}
	defer offsets.Close()
	states, err := offsets.Clone(pebble.CloneOptions{IterOptions: &pebble.IterOptions{
		LowerBound: groupStateKey(start), UpperBound: plainKey(keyGroup + 1),
	}})
	if err != nil {
		return nil, storageError(err)
	}
	defer states.Close()
	names := newOffsetNames(offsets, start) // iterates over the groups with committed offsets
	// Merge two sorted sequences: the groups with a saved state, and those with committed offsets.
	moreStates := states.First()
	for size := 0; len(page) < groupsPerPage && size < groupsPageBytes; {
		nextWithOffsets, moreOffsets := names.current()
		if !moreOffsets && !moreStates {
			break
		}
		g := savedGroup{name: nextWithOffsets}
		if moreStates && (!moreOffsets || string(states.Key()[1:]) <= nextWithOffsets) {
			g.name = string(states.Key()[1:])
			if g.state, err = decodeGroup(states.Value()); err != nil {
				return nil, fmt.Errorf("%w: state of group %q: %w", backend.ErrStorage, g.name, err)
			}
			moreStates = states.Next()
		}
		if moreOffsets && g.name == nextWithOffsets {
			names.advance()
		}
		page = append(page, g)
		size += len(g.name) + len(g.state)
	}
	if err := errors.Join(states.Error(), names.err()); err != nil {
		return nil, fmt.Errorf("%w: groups: %w", backend.ErrStorage, err)
	}
	return page, nil
}

func decodeGroup(value []byte) ([]byte, error) {
	if len(value) < 1 || value[0] != valueVersion {
		return nil, errBadValue
	}
	return append([]byte{}, value[1:]...), nil
}

// groupStateKey returns the key of a group's saved state.
func groupStateKey(group string) []byte { return append(plainKey(keyGroup), group...) }
