package journal

// LeaseMode is how a gateway gets, keeps and loses the lease, which is its right to own the journal.
// The modes differ as follows:
//
//	Mode        Open finds a live owner   Others may take over            Its own lease has run out
//	Untimed     fails with *OwnedError    after TTL, or a disconnection   it writes, to learn if it is the owner
//	Timed       fails with *OwnedError    after LeaseTime, or the grace   it writes, to learn if it is the owner
//	Standby     follows the journal       after LeaseTime, or the grace   the journal is lost
//	Controller  follows the journal       after LeaseTime, or the grace   the journal is lost
//
// During an election in a cluster of Iggy, the last two modes write too, and lose the journal only if that takes
// longer than Options.Election.
//
// The times count from the owner's last record. The grace applies only if the owner seems dead (grace.go).
//
// The mode itself is not stored, and gateways in different modes can meet, as after a change of configuration. A
// gateway therefore waits for as long as the owner's stored lease demands, whatever its own mode is. An untimed
// lease stores no duration, so the gateway waits for its own TTL.
type LeaseMode int

const (
	// Untimed is for a single gateway whose writes cannot arrive after its connections have closed. Its lease names
	// those connections, so a restarted gateway can take over as soon as the server lists none of them.
	Untimed LeaseMode = iota
	// Timed is for a single gateway whose writes can arrive late, as through a proxy or in a cluster. Closed
	// connections prove nothing there, so its lease has a duration instead.
	Timed
	// Standby is for gateways that take turns. One owns the journal, and the others wait for it in Open.
	Standby
	// Controller is for several active gateways. The journal's owner is their controller. The others wait in Open
	// like standbys, while they serve clients. It needs Options.PeerAddress and Options.Deployment.
	Controller
)

// timed reports whether the lease has a duration.
func (m LeaseMode) timed() bool { return m != Untimed }

// standsBy reports whether gateways wait in Open, ready to take the journal over from each other.
func (m LeaseMode) standsBy() bool { return m == Standby || m == Controller }
