// Package journal stores the gateway's own metadata, such as committed offsets, groups, configs,
// users and ACLs, in an Iggy stream. To its callers, the journal is a sorted key-value map with
// atomic commits. In Iggy, it is a log of changes to that map. One gateway at a time, the owner,
// writes the log and serves reads from a copy of the map in memory.
//
// This package is for the gateway's own Iggy backend; plugins do not need it.
//
// Iggy has no conditional append and no log compaction, so the journal provides both itself. Any
// gateway can append a record, and rules that every gateway applies decide whether the record is
// valid (state.go). To compact the log, the owner copies the map to a new topic. Each such topic is
// called a generation.
//
// [LeaseMode] lists the ways in which a gateway can hold the journal, and package lease explains when another one may
// take it over.
//
// # Terms
//
//   - The content is the map. An entry is a record that is being written.
//   - A seal is the last record of a generation, and names its successor. A mark is a record in that
//     successor, which confirms that the seal was valid. A marked generation is authoritative.
//   - A log is short if the server has lost its end, as after a crash with unsaved messages.
//   - A log is misread if the server can no longer search it by offset (v08_misread.go).
//   - The owner's terms are what it promises its standbys, above all its grace (grace.go).
//   - A write is torn if the server was killed between storing a message and storing its index entry.
//   - A barrier is a request after which polls show every acknowledged message.
//   - A timed lease ends after its duration, or after a shorter grace if its owner seems dead. An untimed
//     lease ends after Options.TTL, or as soon as the server lists none of the owner's connections.
//
// # Invariants
//
//   - Whether a record is valid depends only on the records before it. All gateways that read a log
//     therefore agree on its owner and its content.
//   - A claim of ownership is valid only if it names the offset of the last valid record. Of two
//     competing claims the first wins, and whatever the former owner appends after it is ignored.
//   - A commit is one message, so a crash keeps all of its changes or none.
//   - The map in memory changes only after a commit is known to be a valid record in the log.
//   - Each record has a sequence number, and gateways ignore one that they have seen. Resending a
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
//  1. [Open] has an acquirer replay the newest authoritative generation (find.go), wait until its owner has
//     released the journal or may be replaced (await.go), and append a claim (acquire.go). A standby keeps
//     reading the log while it waits (standby.go), and reports it if the log shrinks (witness.go). The
//     holder writes the claim, and later the renewals (holder.go).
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
//
// # Format
//
// The stream has one topic per generation, state-<n>, with one partition and no size or age limit. Each message
// holds one record:
//
//   - 3 bytes: KGJ.
//   - 1 byte: Version: 1; 2 for a lease with a duration; 3 for a lease with a peer address; 4 for changes that
//     set KeyBatchTopics; 5 for those that set KeyRewrittenTopics.
//   - 4 bytes: CRC-32C of all other bytes.
//   - 1 byte: Kind.
//   - 16 bytes: Owner: a random UUID, new at each gateway start.
//   - 8 bytes: Sequence number, per owner and generation, starting at 1.
//   - 8 bytes: Highest sequence number up to which all records are known to be stored.
//   - The rest: Body.
//
// Integers are little-endian. v is an unsigned varint and z a signed varint. A string is a v length followed by
// its bytes. A lease is the host (string), process id (v), start time in ms (z), number of addresses (v) and
// the addresses (strings). In version 2 its duration in ms (v) follows; 0 means untimed. Once a journal has had
// a timed lease, all its leases use version 2, so that gateways which know neither timed leases nor writer
// fences refuse it. In version 3 the peer address (string) follows the duration; it is empty if the owner is
// the only active gateway. Version 3 is permanent too, so that gateways which would not wait for the leases of
// other active gateways refuse the journal.
//
//   - Kind 1, begin: This generation's number (v), the previous generation's number (v), lease. A previous
//     number of 0 denotes the first generation, which starts empty, complete and marked.
//   - Kind 2, claim: Offset of the last valid record that the writer has seen (u64), lease.
//   - Kind 3, renew: Lease.
//   - Kind 4, release: Empty.
//   - Kind 5, changes: Count (v). For each change: the key (string), then v 0 to delete it, or the value's
//     length + 1 (v) and the value.
//   - Kind 6, complete: Number of pairs (v), CRC-32C (u32) of all pairs in order, including their lengths (v).
//   - Kind 7, seal: The next generation's number (v).
//   - Kind 8, mark: Empty.
//
// The message id is random and stays the same when a record is resent. A message that does not start with KGJ
// is logged and ignored. An unknown version or a wrong CRC fails the startup before anything is written, so
// unrecognized data is never overwritten.
//
// The first begin is valid. A record other than a claim is valid if its writer is the owner, the owner has not
// released the lease, the generation is not sealed, and its sequence number has not been seen before.
//
// # Commits
//
// Queued commits are sent together, one message per commit, up to 4 MiB or 1,000 commits per send. A single
// commit is limited to 32 MiB. If the response to a send does not settle its outcome, the appender polls for the
// send's first message, which also returns the log end offset. Each item below gives a result, and then what
// the journal does about it:
//
//   - The response, or the message and the end offset, are as expected. The commits are stored. Only now are
//     they applied to memory, in order.
//   - Anything else, including an error or a lost response (after Settle). Read the log forward. Valid records
//     found by message id are stored; the others are resent. Nothing is applied twice. After a lost response,
//     they are resent until they are stored, so that a late arrival is a duplicate by its sequence number.
//   - The server failed to write to its disk, and serves the records from memory. Neither read nor write until
//     the server has restarted, also in Open.
//   - The message is unreadable after a torn write. Write it again.
//   - The segment's first message is torn, so later messages cannot be polled by their offsets. Poll from the
//     start of the segment or earlier, which returns them. Then replace the log with a new generation.
//   - Iggy 0.9 or 0.10 returns nothing for an offset below the end. Wait. Only a later message proves an offset gap.
//     The offsets are skipped only if the topic has no message at all, as after a power failure.
//   - The log ends with skipped offsets, or its topic is less durable than a new one. Begin a new generation
//     before the first commit.
//   - Iggy 0.8 omits an offset without an error. Halve the range down to one offset, because one message of a
//     failed write empties the whole response. Retry for 300 ms before skipping it, because the server can be
//     slow to expose a write.
//   - Acknowledged messages stay unreadable five times in a row and for 5 s (the segment's first message was
//     torn twice). The journal is lost, or startup fails, with an error that names the topic. The outcome of
//     commits in flight is unknown.
//   - The log contains another owner's claim. The journal is lost and Lost is closed. Commits before the claim
//     succeed; the others get ErrUnavailable.
//   - The log is shorter than before, or ends with a different message. The server lost unsaved messages. Write
//     a new generation from memory immediately.
//
// On Iggy 0.10 and on a cluster, an unanswered send can be stored at any later time. The journal then resends a
// record until a response gives its offset, and reads up to that offset. On a cluster, a poll can lag too, so only
// such an offset, or a poll after a barrier, counts as proof that the log has shrunk.
//
// An amendment computes its changes once every earlier commit is either applied or known not to be in the log.
// It is sent alone, so nothing can come in between, and it writes an ordinary record. An amendment of AmendFor
// can share a send with those of other writers, and with commits.
//
// While the server is unreachable, new commits fail immediately with ErrUnavailable. Queued commits fail in the
// same way once the server has made no progress for a second, or longer while writes are slow. A commit in
// flight waits until its outcome is known. If its context ends first, the caller gets ErrOutcomeUnknown and the
// journal continues to determine the outcome.
//
// # Generations
//
// The journal compacts its log when it exceeds 8 MiB plus four times the size of the live data, or 20,000
// records plus four times the number of live pairs. While writes are slow, the limits are four times as high.
// It also compacts after an accepted loss.
//
// The new topic gets an unused number, and then begin, the pairs in changes records of 1 MiB, any newer
// changes, and complete. Unless it is synced, the old topic is deleted only after two minutes, so that the
// operating system has written the new one to the disk. On a single server of Iggy 0.9, commits also continue
// while the topic is created, which takes several writes there.
//
// Startup reads the newest marked generation or, if that is sealed, the generation that the seal names. A
// fenced owner can complete a generation but never marks it, because its seal is invalid. Other generations are
// deleted only after the lease is acquired.
//
// A power failure in those two minutes can cut both topics. If the old one has lost its seal, and the new one
// its mark, the old one is current again. If the seal is left and the new topic is incomplete, startup fails
// unless AcceptLoss is set, which continues with the old topic's content. An owner that is still running loses
// nothing: it repairs the generation that startup would choose, so it competes with other gateways in one log.
//
// # Untimed leases
//
// An untimed lease names the owner's connections, and a successor takes over as soon as those are closed. A send
// on any other connection could therefore arrive after the takeover. So a new connection carries no sends until
// a renewal has named it, and that renewal is written at once (Options.Sends). A lease has room for 64
// connections. If the owner has more, its lease names none, and ends only by time.
//
// The owner renews the lease after 5 s without a write, and within a second after all its connections were
// replaced. An outage does not cost it the lease, because nobody can claim the lease while the server is
// unreachable.
//
// A gateway that finds an unreleased lease at startup checks every 250 ms, and claims it if the server twice
// lists none of the owner's connections, or after 15 s without a record. If the owner writes one, it fails with
// OwnedError. Without read_servers, or through NAT, only the 15 s apply.
//
// A gateway that starts between a server restart and the owner's reconnection (at most iggy.max_backoff) takes
// the lease from a live owner. No data is lost, and the previous owner exits.
//
// # Timed leases
//
// With standbys or several active gateways, behind a proxy, on a cluster and on Iggy 0.10, the lease has a duration
// (Options.LeaseTime) and names no connections. Package lease has its rules. The owner renews it after a fifth
// of the duration, or a third of its usual grace, also between the steps of a new generation.
//
// In the modes Standby and Controller, Open polls the log every 100 ms and keeps its content in memory. When such a
// gateway's own lease expires, its journal is lost, unless a cluster of Iggy may be holding an election. In that case,
// and in the other modes, an owner whose lease has expired confirms it with a write. An Open that fails or is canceled
// after its claim releases the lease.
//
// The owner's terms are under the key grace, as JSON: owner, grace_ns (0 for none), some of its connections,
// and slow_write_ns while writes are slow. They are sent with the claim, and with the next write after they change.
// Without a grace of the current owner, a standby waits for the whole duration.
package journal
