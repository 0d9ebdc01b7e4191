//go:build synctests

package simulation

import "time"

// maxWrites is about how many file operations an append, a checkpoint and a compaction take together.
const maxWrites = 100

// crashWhileWriting kills the gateway between two file operations.
func crashWhileWriting(t target) (e effect) {
	t.BeforeWrite(1+t.random.Int64N(maxWrites), time.Second, func() { e = crash(t) })
	return e
}

// powerFailure also loses all that was not synced, or a random part of it.
func powerFailure(t target) effect {
	e := crashWhileWriting(t)
	t.PowerOff(t.random, pick(t.random, 0, 0, 50, 90))
	return e
}
