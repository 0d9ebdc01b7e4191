// Package requests has what the server and the handlers tell each other about the requests of a
// connection, beyond package handler.
package requests
