// Package journal stores the gateway's own metadata, such as committed offsets, groups, configs,
// users and ACLs, in an Iggy stream. To its callers, the journal is a sorted key-value map with
// atomic commits. In Iggy, it is a log of changes to that map. One gateway at a time, the owner,
// writes the log and serves reads from a copy of the map in memory.
//
// Iggy has no conditional append and no log compaction, so the journal provides both itself. Any
// gateway can append a record, and rules that every reader applies decide whether the record is
// valid (state.go). To compact the log, the owner copies the map to a new topic. Each such topic is
// called a generation.
//
// Package lease explains when a gateway may take the journal over. README.md has the record format.
//
// # Invariants
//
//   - Whether a record is valid depends only on the records before it. All readers of a log
//     therefore agree on its owner and its content.
//   - A claim of ownership is valid only if it names the offset of the last valid record. Of two
//     competing claims the first wins, and whatever the former owner appends after it is ignored.
//   - A commit is one message, so a crash keeps all of its changes or none.
//   - The map in memory changes only after a commit is known to be a valid record in the log.
//   - Each record has a sequence number, and readers ignore one that they have seen. Resending a
//     record is therefore harmless.
//   - Each record also says up to which sequence number its writer's records were stored. If one of
//     those is missing, the server has lost it, and Open fails unless Options.AcceptLoss is set. A
//     loss at the very end of the log leaves no such evidence.
//   - A generation is deleted only when another one has the whole map, is authoritative, and has had
//     time to reach the disk. A compaction can therefore be interrupted at any point, and a power
//     failure takes only the latest commits.
//   - One goroutine, the loop, writes. It has at most one unfinished write and one compaction, and
//     none of its actions calls another.
//
// # Outline
//
//  1. [Open] has an acquirer replay the newest authoritative generation, wait until its owner has
//     released the journal or may be replaced, and append a claim (acquire.go). A standby keeps
//     reading the log while it waits (standby.go). The holder writes the claim, and later the
//     renewals (holder.go).
//  2. [Journal.Commit] puts its changes into the commitQueue (queue.go). [Journal.Amend] queues a
//     function instead, which the loop calls, so that no other commit can come between its reads and
//     its write.
//  3. The loop works in rounds (loop.go). It combines the queued commits into one write (write.go), and
//     then does at most one chore: a repair, a compaction, a renewal, or the deletion of a generation.
//     The pure function next chooses each action (next.go), and testdata/next shows its choices.
//  4. The appender sends the records (appender.go). If the response places them directly after the
//     known end of the log, they are applied at once. Otherwise the log is read to find out which
//     of them are stored and valid (log.go), and the rest are resent. Finding another gateway's valid
//     claim there fails the journal permanently; see [Journal.Lost].
//  5. When the log is much larger than the map, a compaction writes the map and its checksum to a
//     new generation (compaction.go). It then appends a seal to the old generation, which names the
//     new one, and a mark to the new one, which confirms the seal. The seal is the commit point: it
//     is an ordinary record, so a gateway that has been replaced cannot complete a compaction.
//     Commits continue during the copy, and the new generation gets their changes before the checksum.
//  6. If the server restarts and has lost the end of the log, the log is short, but the owner still has
//     every commit in memory. The write that finds this stays unfinished, and ends any compaction. The
//     loop rereads the log (repair.go), replaces it in a compaction without commits, and then resends
//     what is missing of the write.
//
// # Why not trust the response to a send?
//
// It would be simpler to treat a commit as stored when Iggy acknowledges it, and as failed
// otherwise. But Iggy also acknowledges the writes of a gateway that has just been replaced, which
// would then report success for a commit that its successor never sees. And a send whose response
// is lost may have been stored, so the map in memory would differ from the next replay. Only a
// record's position in the log settles both cases. The price is one poll after each send on servers
// that do not return offsets, and commits that wait while an outcome is unknown.
package journal
