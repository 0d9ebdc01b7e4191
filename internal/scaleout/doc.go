// Package scaleout tells the parts of a gateway which of several active gateways is responsible for
// what, and sends calls there.
package scaleout
