// Package topicchange checks that a change to one topic costs three active gateways little more
// when they have many other partitions. It runs them in the simulator and counts allocations, which
// do not depend on the machine or its load.
//
// This package is for contributors, and has only tests.
package topicchange
