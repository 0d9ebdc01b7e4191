package main

import "slices"

// This file decides the order of the servers. The server that goes first in a round can be at a
// disadvantage, for example because it follows a pause or another kind of load.

// inTurn returns the order of the targets in a round. Each round begins with the next target.
func inTurn(targets []*target, round int) []*target {
	first := round % len(targets)
	return slices.Concat(targets[first:], targets[:first])
}

// fairRounds rounds the requested number of rounds up to a multiple of the number of targets, so that
// each target goes first equally often. Otherwise the order could decide a median.
//
// A single round stays one, because memory can be measured only in a server's first round.
func fairRounds(requested int, targets []*target) int {
	if requested <= 1 {
		return requested
	}
	rotations := (requested + len(targets) - 1) / len(targets)
	return rotations * len(targets)
}
