// Package volume is the embedded store's data directory and the device below it: the lock, the free
// space, the quarantine and the device's health. It outlives a reopening of the store.
//
// # Invariants
//
//   - After Acquire, every file and directory is opened through an FS, and every sync passes through it,
//     Pebble's included.
//   - On the operating system's file system, every path leads into the directory that was locked, even
//     if storage.dir has come to name another one (lock.go).
//   - Files may have been copied there a moment ago, so Acquire syncs them all (osfs/tree.go).
//   - A failed sync wraps ErrFsync. Linux then keeps the unwritten pages readable and lets the next
//     sync succeed, so no caller may retry one without writing the bytes again.
//   - The file SYNC_FAILED tells the next recovery of such a failure, also in another process.
//   - Records leave space for metadata, and metadata leaves space for deletions.
//   - New directories get mode 0700. Existing ones keep their mode.
package volume
