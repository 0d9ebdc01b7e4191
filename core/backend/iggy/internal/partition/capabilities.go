package partition

import (
	"context"
	"fmt"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/partition/stored"
	"github.com/iggykafka/gateway/core/backend/iggy/message"
)

// remedies are the optional capabilities of a driver, most of which work around a fault of some server versions. A
// capability that the server lacks is replaced by noRemedy, so that callers need not check for nil.
type remedies struct {
	barrier      driver.Barrier
	incarnations driver.Incarnations
	failedWrites driver.FailedWrites
	salvager     stored.Salvager
	arrivals     driver.Arrivals
	cache        driver.Cache
}

func remediesOf(caps *driver.Capabilities) remedies {
	none := noRemedy{staleReads: caps.StaleReads}
	return remedies{
		barrier: orElse[driver.Barrier](caps.Barrier, none), incarnations: orElse[driver.Incarnations](caps.Incarnations, none),
		failedWrites: orElse[driver.FailedWrites](caps.FailedWrites, none), salvager: orElse[stored.Salvager](caps.TornWrites, none),
		arrivals: orElse[driver.Arrivals](caps.Arrivals, none), cache: orElse[driver.Cache](caps.Cache, none),
	}
}

// orElse returns capability, or fallback if that is a nil interface.
func orElse[T any](capability, fallback T) T {
	if any(capability) == nil {
		return fallback
	}
	return capability
}

// noRemedy implements each capability by doing nothing. Only Sync can fail: without a barrier, a response from a node
// that may lag cannot be trusted.
type noRemedy struct{ staleReads bool }

func (n noRemedy) Sync(context.Context, driver.Topic, uint32) error {
	if n.staleReads {
		return fmt.Errorf("%w: the Iggy server may not have caught up", backend.ErrUnavailable)
	}
	return nil
}

func (noRemedy) Incarnation(driver.Topic, uint32) uint64     { return 0 }
func (noRemedy) SetIncarnation(driver.Topic, uint32, uint64) {}
func (noRemedy) TopicChangeUnsaved(error) bool               { return false }

func (noRemedy) Watch(context.Context, driver.Topic, driver.Watcher) {}
func (noRemedy) Invalidate(driver.Topic, uint32)                     {}

func (noRemedy) Unsaved(context.Context, driver.Topic, uint32, driver.FailedSend) (uint64, bool, error) {
	return 0, false, nil
}

func (noRemedy) Salvage(context.Context, driver.Topic, uint32, uint64, uint64) (message.Message, bool, error) {
	return message.Message{}, false, nil
}
