package server

import "errors"

// What Ready says.
var (
	errNotListening = errors.New("gateway is not accepting connections yet")
	errDraining     = errors.New("gateway is shutting down and no longer accepts connections")
)

// Ready returns nil while new connections are served, and else why they are not.
// It may be called at any time.
func (s *Server) Ready() error {
	switch {
	case s.draining.Load():
		return errDraining
	case !s.listening.Load():
		return errNotListening
	}
	return nil
}
