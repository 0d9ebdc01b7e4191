package server

// produceStack is the size of a frame that makes a goroutine's stack large enough for a Produce request.
const produceStack = 12 << 10

// growStack makes the stack of a new leader large enough for a Produce request, in one step.
//
// Each Produce request that yields leaves its successor to a new goroutine. The runtime would double that
// goroutine's stack twice, deep inside the handler, and adjust every frame both times. With small batches
// that takes an eighth of the gateway's CPU time. Here the stack has only two frames to adjust.
//
//go:noinline
func growStack() {
	var frame [produceStack]byte
	use(frame[:])
}

// use keeps the compiler from removing a variable.
//
//go:noinline
func use([]byte) {}
