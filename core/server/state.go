package server

import "errors"

// Errors returned by Ready.
var (
	errNotListening = errors.New("gateway is not accepting connections yet")
	errDraining     = errors.New("gateway is shutting down and no longer accepts connections")
	errWithdrawn    = errors.New("gateway has closed its listeners because of its store")
)

// Ready returns nil while the server serves clients, and otherwise the
// reason. It may be called at any time.
func (s *Server) Ready() error {
	switch {
	case s.draining():
		return errDraining
	case !s.listening.Load():
		return errNotListening
	case s.withdrawn.Load():
		return errWithdrawn
	}
	return s.checkAddresses()
}
