// Package requests has what the server and the handlers tell each other about the requests of a connection, but what
// is not part of the public API in package handler.
package requests
