package httpserver

import "net/http"

// Action marks the handler of an admin route that changes something. The admin listener lets any
// method reach it, and protects it as it does the console's actions. The type is internal, so that the
// routes of other plugins stay read-only.
type Action struct{ http.Handler }
