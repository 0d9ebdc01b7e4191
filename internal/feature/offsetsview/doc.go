// Package offsetsview serves __consumer_offsets as a read-only view of a backend's
// committed offsets, and reserves the names of Kafka's other internal topics.
//
// The view stores nothing. Its one partition looks like a compacted log:
//
//	| snapshot | segment | (gap) | segment | (gap) | segment |
//
// Segments hold the latest changes, in memory. The snapshot holds every other
// committed offset, and is read from the backend page by page when a client fetches
// it. When the oldest segment is dropped, the snapshot moves into the gap behind it. A
// reader that keeps up skips the gaps and sees each change once. A reader that falls
// behind finds the snapshot in front of it, so it still ends with the current state.
//
// The log exists only while it has readers. Without them, a commit costs two atomic loads.
// Whenever the log may have missed a change, it is reset: a new snapshot starts at its end.
package offsetsview
