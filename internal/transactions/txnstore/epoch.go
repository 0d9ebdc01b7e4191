package txnstore

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"sync/atomic"

	"golang.org/x/sync/semaphore"

	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/storage/format"
)

const (
	// epochEntry names the only entry of its kind. The value is epochVersion and the epoch, as
	// four bytes in big-endian order.
	epochEntry   = "transactions"
	epochVersion = 1
	// An operator's WriteTxnMarkers request may give a partition any coordinator epoch, and later markers must not be
	// below it. Up to maxAdopted, the counter jumps past such an epoch. A higher one is used for the one marker but not
	// stored, so that the counter keeps at least half of its range.
	maxAdopted = math.MaxInt32 / 2
)

// coordinatorEpoch is the stored counter that fences delayed markers.
//
// In transaction version 1, a producer keeps its epoch from one transaction to the next. Suppose that the write of a
// marker times out and its retry succeeds. The producer begins its next transaction. If the first marker now arrives,
// it ends the wrong transaction.
//
// A partition prevents that if the retry has a higher coordinator epoch: it then refuses markers with a lower one, and
// the next transaction begins only after every partition has acknowledged a marker. The epoch therefore rises whenever
// a marker may still be in flight: with each new controller, and after each call whose outcome is unknown. An epoch is
// stored before it is used.
type coordinatorEpoch struct {
	store *store
	roles scaleout.Roles

	// usable is the stored epoch, or 0 if the next marker needs a higher one.
	usable  atomic.Int32
	raising *semaphore.Weighted
	// highest is the highest epoch that may have been used, or -1 before it is read. raising guards it.
	highest int32
}

func newCoordinatorEpoch(s *store, r scaleout.Roles) *coordinatorEpoch {
	return &coordinatorEpoch{store: s, roles: r, raising: semaphore.NewWeighted(1), highest: -1}
}

// current returns an epoch above all that were retired, and above those of former controllers.
func (c *coordinatorEpoch) current(ctx context.Context) (int32, error) {
	if epoch := c.usable.Load(); epoch > 0 {
		return epoch, nil
	}
	if err := c.raising.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer c.raising.Release(1)
	if epoch := c.usable.Load(); epoch > 0 {
		return epoch, nil
	}
	return c.storeAbove(ctx, 0)
}

// retire records that a marker with the epoch may still arrive, so that later markers get a higher epoch.
func (c *coordinatorEpoch) retire(epoch int32) { c.usable.CompareAndSwap(epoch, 0) }

// raise stores a new epoch, which fails unless this gateway is the controller. seen is an epoch that a partition
// already has, or 0. The result is the epoch for a marker to that partition: the new one, or seen if that is higher.
func (c *coordinatorEpoch) raise(ctx context.Context, seen int32) (int32, error) {
	if err := c.raising.Acquire(ctx, 1); err != nil {
		return 0, err
	}
	defer c.raising.Release(1)
	floor := seen
	if seen > maxAdopted {
		floor = 0
	}
	epoch, err := c.storeAbove(ctx, floor)
	return max(epoch, seen), err
}

func (c *coordinatorEpoch) storeAbove(ctx context.Context, floor int32) (int32, error) {
	if c.highest < 0 {
		stored, err := c.load(ctx)
		if err != nil {
			return 0, fmt.Errorf("read the coordinator epoch: %w", err)
		}
		c.highest = stored
	}
	if c.highest == math.MaxInt32 {
		return 0, errors.New("the coordinator epochs are used up")
	}
	next := max(c.highest, floor) + 1
	value := binary.BigEndian.AppendUint32([]byte{epochVersion}, uint32(next)) // #nosec G115 -- positive
	if err := c.store.save(ctx, format.KindCoordinatorEpoch, epochEntry, value); err != nil {
		return 0, fmt.Errorf("store the coordinator epoch: %w", err)
	}
	c.highest = next
	c.usable.Store(next)
	return next, nil
}

func (c *coordinatorEpoch) load(ctx context.Context) (int32, error) {
	if err := c.roles.Sync(ctx); err != nil {
		return 0, err
	}
	entries, err := c.store.backend.Entries(ctx, format.KindCoordinatorEpoch)
	value, found := entries[epochEntry]
	if err != nil || !found {
		return 0, err
	}
	if err := format.CheckEntry(format.KindCoordinatorEpoch, epochEntry, value); err != nil {
		return 0, err
	}
	if len(value) != 5 || value[1] > math.MaxInt8 {
		return 0, fmt.Errorf("invalid value %x", value)
	}
	return int32(binary.BigEndian.Uint32(value[1:])), nil // #nosec G115 -- checked above
}
