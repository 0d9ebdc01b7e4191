package frame

import "fmt"

// Version is a protocol version: major<<20 | minor<<10 | patch.
type Version uint32

func (v Version) String() string { return fmt.Sprintf("%d.%d.%d", v>>20, v>>10&1023, v&1023) }

// Reason says why a server ended or refused a session.
type Reason uint8

// The reasons that callers act on.
const (
	NoSession            Reason = 1
	SessionTooLow        Reason = 7
	InvalidCredentials   Reason = 9
	InvalidToken         Reason = 10
	UserInactive         Reason = 11
	IncompatibleProtocol Reason = 14
	MalformedLogin       Reason = 15
)

// #nosec G101 -- descriptions of errors, not credentials
var reasons = map[Reason]string{
	NoSession:            "no session",
	SessionTooLow:        "session superseded",
	InvalidCredentials:   "invalid credentials",
	InvalidToken:         "invalid personal access token",
	UserInactive:         "user is inactive",
	12:                   "session error",
	13:                   "missed heartbeats",
	IncompatibleProtocol: "incompatible protocol version",
	MalformedLogin:       "malformed login",
}

// Eviction is the frame with which a server ends or refuses a session.
type Eviction struct {
	Reason Reason
	// Min and Max are the protocol versions that the server accepts. They are set only
	// with IncompatibleProtocol.
	Min, Max Version
}

func (e *Eviction) Error() string {
	if text, ok := reasons[e.Reason]; ok {
		return text
	}
	return fmt.Sprintf("session ended with reason %d", e.Reason)
}

// EndsSession reports whether server 0.10 says that the session is over. With other reasons, it
// may have closed only the connection.
func (e *Eviction) EndsSession() bool {
	return e.Reason == NoSession || e.Reason == SessionTooLow || e.Reason == UserInactive
}
