// Package logend owns the end of a partition's log in Iggy: where it is, whether that can be trusted, and how much
// of it readers may see. [Machine] does no I/O, takes no lock and reads no clock. Each of its events is a method,
// which is handed the time if it needs it, and may return [Actions]. Its only host is bounds.Tracker.
//
// # Terms
//
//	position  Iggy's number for a message
//	offset    Kafka's number for a record, of which one message can hold many; see [Numbering]
//	mark      a position together with its offset
//	end       the position after the last message that this gateway knows of
//	tail      the mark at the end, or the last one that is known
//	floor     a position that the log has certainly reached, by this gateway's knowledge or the journal's
//	lineage   the messages by which the journal recognizes the log, and its loss if it has one; see [Lineage]
//
// # States
//
//	State        Means                                        A reader at the end      Entered by
//	[Unknown]    no response has shown the end                polls                    New, Truncate, an implausible tail
//	[Confirmed]  the end was right at EndAt                   is served, if recent     Observe, Confirm
//	[Doubted]    since then, something has hinted otherwise   polls                    Announce, Reconcile, Doubt
//	[Lost]       the log lacks records that it has had        gets an error            Refuse
//
// Lost ends with Restore if the records are back, or with Truncate if somebody gives them up. Refuse is also called
// if an attempt to measure a loss has failed. If the lineage then has no loss, the next response ends the state Lost.
//
// These events change the state:
//
//   - Observe: the response to a poll has shown the end.
//   - Confirm: the caller knows the end for certain, as after its own send.
//   - Announce, Reconcile and Doubt: the server's announcement, its statistics or another sign suggest another end.
//   - Refuse: a loss was found, and readers get its error.
//
// In every state, a writer can keep readers from messages that may not stay:
//
//   - Freeze stops the end while it is unknown whether the server has saved a send.
//   - Fence stops the end while the journal stores a fence there, which hides late writes; see package fence.
//   - Hold lets the end move, but hides the new messages from readers.
//
// # A lost end or a slow server?
//
// Time never decides that, and neither do the server's statistics, which only raise a doubt. A poll that fails or
// times out is no event at all: the state stays, and the reader gets an error that it retries. Only a response
// shows a loss, in these steps:
//
//  1. [Machine.BeginPoll] notes the floor before the request is sent. The server had those messages by then, so
//     the response must show them, however late it comes.
//  2. A response that reaches this floor goes to [Machine.Observe]. stored.Log makes that comparison.
//  3. In a cluster, a shorter response may be from a node that lags. stored.Log waits for a barrier, and polls again.
//  4. Package loss judges a response that is still too short, or has other messages than the lineage.
//     recovery.LossHandler passes its verdict to [Machine.RecordLoss] and [Machine.Refuse].
//
// For example, a log ends at 3 when poll A begins. A send then moves the end and the floor to 5, and poll B begins.
// Both responses show an end of 3. A's floor is 3, so its response is only late, and changes nothing. B's floor is 5,
// so the server has restarted without that send, and positions 3 and 4 are lost.
//
// A server that never reuses the lost positions needs no refusal. The loss is then [Dropped], and the end stays.
//
// # Invariants
//
//  1. The log has reached the end, and the floor is not below it. Only Truncate lowers either.
//  2. Only a poll that began after a doubt, or Confirm, ends that doubt.
//  3. The end in a response does not count while the lineage has a loss, or if its poll began before a truncation.
//  4. Readers never see an end that covers messages which may still be withdrawn.
//
// # Races
//
// A native client writes while a poll is in flight, and the server's announcement overtakes the poll's response. That
// response lacks the new message, and must not end the doubt. So an end counts as confirmed at the time at which its
// poll began, and the state is Doubted for as long as that precedes the doubt.
//
// An operator accepts a loss while a poll is in flight, and the log continues at a lower end. The response may describe
// the log before that, and would raise the floor over records that are given up. So every request carries the number
// of truncations at its beginning, and its results are dropped if that has changed.
//
// One poll finds a loss, and more requests are needed to tell the offsets for the error. Meanwhile a native client
// fills the log again, and a second poll shows it at its full length. That must not pass for the old log. So a loss
// takes two events. RecordLoss notes it in the lineage at once, which keeps such an end from counting. Refuse follows
// when the error is known. The journal stores the lineage, but not the error. So a gateway that takes over begins as if
// RecordLoss had been called, and Refuse not yet.
//
// A poll or the statistics show the gateway's own send before the writer has its response. A consumer that woke up now
// would poll for batches that are about to be in the cache. So between BeginSend and EndSend, a longer log wakes
// nobody, and is not taken for a native client's.
//
// The stories in the testdata of package bounds show these cases event by event.
package logend
