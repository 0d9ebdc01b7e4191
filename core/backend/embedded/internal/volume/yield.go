package volume

import "runtime"

// fewWaiters is the most requests for which LetOthersJoin costs more than it saves. One producer has that many in flight.
const fewWaiters = 5

// LetOthersJoin is called between two syncs of a log, with the number of requests that were waiting for it.
//
// Go runs a goroutine that has just been started or woken before those that already wait for a core. On a busy gateway,
// the goroutine that syncs would so overtake the requests that could share its next sync, and a thousand clients would
// need a sync for every five requests. So it goes to the back of the queue. If none waits, it continues at once.
func LetOthersJoin(waiters int64) {
	if waiters > fewWaiters {
		runtime.Gosched()
	}
}
