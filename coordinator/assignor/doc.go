// Package assignor holds the server-side assignors of the consumer group protocol
// (KIP-848), and the interface with which a plugin adds its own assignor.
//
// An assignor decides which member should own each partition. The coordinator then
// moves partitions one by one, so that none ever has two owners.
//
// Implement [Assignor] and add it to a custom binary:
//
//	app.Main(gateway.Plugins(), assignor.Provide(myAssignor{}))
//
// An assignor gets the members, their subscriptions and the previous owner of each partition, and sets the new
// owners. The gateway checks the result. If the assignor fails or panics, the error is logged, the members keep
// their partitions, and the gateway tries again a second later. A member whose join caused the failure gets
// UNKNOWN_SERVER_ERROR.
package assignor
