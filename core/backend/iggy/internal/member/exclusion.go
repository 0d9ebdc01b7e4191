package member

import (
	"fmt"
	"sync/atomic"
	"time"
)

// exclusion notices that a gateway has been unable to join a running controller for a whole lease time, for example
// because of a firewall. Such a gateway can still read the journal from Iggy, and would otherwise look like a healthy
// standby. Only Join records attempts, but any goroutine may call from.
type exclusion struct {
	leaseTime time.Duration
	latest    atomic.Pointer[failedJoins] // nil unless the last attempt has failed
}

// failedJoins describes an unbroken series of failed attempts to join one controller.
type failedJoins struct {
	to           *controller
	began, ended time.Time
	err          error // of the last one
}

// failed records a failed attempt, which started at began. An attempt at another controller starts a new series.
func (e *exclusion) failed(to *controller, began time.Time, err error) {
	if earlier := e.latest.Load(); earlier != nil && earlier.to == to {
		began = earlier.began
	}
	e.latest.Store(&failedJoins{to: to, began: began, ended: time.Now(), err: err})
}

// reset ends the series. It is called after a success, and after a failure that is normal while a gateway waits: there
// is no controller, or an earlier gateway with the same node ID still has a lease.
func (e *exclusion) reset() { e.latest.Store(nil) }

// from returns an error if the attempts to join the current controller have been failing for a lease time.
func (e *exclusion) from(current *controller) error {
	f := e.latest.Load()
	if f == nil || f.to != current || f.ended.Sub(f.began) < e.leaseTime {
		return nil
	}
	return fmt.Errorf("cannot join the controller at %s; check its scale_out.advertise and the firewall; last attempt: %v", f.to.address, f.err)
}

// Excluded returns an error once Join has been failing for a lease time, although there is a controller.
func (m *Member) Excluded() error { return m.exclusion.from(m.client.locator.current()) }
