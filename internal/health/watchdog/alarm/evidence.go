package alarm

// evidence is what the probes have shown about the cause of the failures. Any result but Passed and Timed sets it to
// failing, untestable or rejecting, whatever it was (Alarm.Probed). The other transitions are:
//
//	failing, rejecting ──a quick probe passes──▶ passing ──a later call fails──▶ missingCause
//
// With Passive probing, any failed call leads back to failing.
type evidence uint8

const (
	// failing means that a probe has failed. It is also assumed until a probe shows something else.
	failing evidence = iota
	// passing means that a probe has passed, but does not prove that the cause is gone.
	passing
	// missingCause means that a call has failed although a probe had passed. So probes miss the cause.
	missingCause
	// untestable means that a probe has found that the storage fails, in a way that only a real write can test.
	untestable
	// rejecting means that a plugin has given a probe the same error as the calls. Probes pass through the plugins that
	// decorate the backend, as calls do.
	rejecting
)

// probePassed takes a quick probe that has passed.
func (e *evidence) probePassed() {
	if !e.needsWrite() {
		*e = passing
	}
}

// callFailed takes a failed call. Only one that began after the latest probe contradicts that probe.
func (e *evidence) callFailed(p Probing, beganAfterProbe bool) {
	switch {
	case p == Passive:
		// What passed was no probe, but another client's request. So this failure does not show that probes miss the
		// cause, and the next such success is weak evidence again.
		*e = failing
	case *e == passing && beganAfterProbe:
		*e = missingCause
	}
}

// needsWrite reports whether a probe that passes shows nothing, so that only a client's write can.
func (e *evidence) needsWrite() bool { return *e == missingCause || *e == untestable }

// requestsAreBlameless reports whether a probe has shown that the error does not depend on what clients send. Either
// the probe got the same error without their records (rejecting), or the storage itself fails writes (untestable).
func (e *evidence) requestsAreBlameless() bool { return *e == rejecting || *e == untestable }
