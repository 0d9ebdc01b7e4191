// Package topicchange measures what a change to one topic costs three active gateways that have
// many other partitions. It runs them in the simulator and counts allocations, which do not depend
// on the machine or its load.
//
// This package is for contributors, and has only tests.
package topicchange
