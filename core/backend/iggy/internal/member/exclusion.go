package member

import (
	"fmt"
	"sync/atomic"
	"time"
)

// exclusion notices that a controller has kept the gateway from joining for a whole lease time, as
// behind a firewall. Such a gateway follows the journal, and would otherwise pass for a standby.
// Join reports to it, and anyone may ask.
type exclusion struct {
	leaseTime time.Duration
	latest    atomic.Pointer[failedJoins] // nil unless the last attempt has failed
}

// failedJoins are consecutive attempts to join one controller.
type failedJoins struct {
	to           *controller
	began, ended time.Time
	err          error // of the last one
}

// failed takes an attempt that began at a time. Each new controller gets a whole lease time.
func (e *exclusion) failed(to *controller, began time.Time, err error) {
	if earlier := e.latest.Load(); earlier != nil && earlier.to == to {
		began = earlier.began
	}
	e.latest.Store(&failedJoins{to: to, began: began, ended: time.Now(), err: err})
}

// reset takes an attempt that has succeeded, or that a standby would have had to repeat too.
func (e *exclusion) reset() { e.latest.Store(nil) }

// from returns an error if the attempts to join a controller have been failing for a lease time.
func (e *exclusion) from(current *controller) error {
	f := e.latest.Load()
	if f == nil || f.to != current || f.ended.Sub(f.began) < e.leaseTime {
		return nil
	}
	return fmt.Errorf("cannot join the controller at %s; check its scale_out.advertise and the firewall; last attempt: %v", f.to.address, f.err)
}

// Excluded returns an error once Join has been failing for a lease time, although there is a controller.
func (m *Member) Excluded() error { return m.exclusion.from(m.client.locator.current()) }
