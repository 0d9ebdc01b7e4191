// Package scaleout tells the parts of a gateway which of several active gateways is responsible for what, and sends
// calls there.
//
// A member is a gateway that has joined the cluster. Each partition has one member as its leader. One member is the
// controller, which hosts the coordinators and applies admin requests. A member may serve only while it holds a lease,
// which has to be confirmed again and again.
package scaleout
