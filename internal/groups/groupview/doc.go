// Package groupview completes a coordinator's description of its groups, with the share groups that
// only the store knows and with the members that a rebalance waits for.
package groupview
