// Package loss decides whether a partition has lost records. It does no I/O.
//
// Iggy does not report a loss. A power failure cuts the end off a log, a native client purges it, or a disk fails, and
// the server then gives the same offsets to other messages. The gateway has to find that out from what it remembers.
// Package logend defines the terms for that, such as floor and lineage. Every discovery takes the same path:
//
//  1. Gather. recovery.LossHandler collects the [Facts] that it has at hand. That writes nothing.
//  2. [Diagnose] returns a [Verdict]. If that is a [Question], recovery.LossHandler sends the one request that
//     answers it, and calls Diagnose again. So a fact costs a request only if the verdict depends on it.
//  3. Repair. If the verdict is a [Step] that gives no record up, recovery.LossHandler takes it and begins again.
//  4. Accept. Otherwise the verdict is a [Finding], which stays until the records are back, or until it
//     is passed to recovery.LossHandler.Accept with the name of whoever gives them up.
//
// Errors, previews, metrics and doctor only present findings, and decide nothing themselves.
//
// # Invariants
//
//  1. An offset that a client has seen never gets another record, and no consumer passes a missing
//     record, before that loss is accepted. The journal keeps a truncation for later leaders, however long
//     the log grows again. The exception is a log that outlives a crash (recovery.LossHandler.OutlivesCrash): consumers
//     pass its lost records without consent, but their offsets are not reused either.
//  2. Only recovery.LossHandler.Accept and the functions in its file give records up. They do so for one
//     finding, and only while it is current. Consent is an argument, so no read can use it.
//  3. iggy.accept_truncation accepts only the loss of a log's end: [Truncated] and [TruncatedAfterBase].
//  4. An unknown fact is not a sound one. If a question gets no answer, the caller gets that error.
//
// # Facts
//
//	Facts             Gathered                                  Can find
//	[Poll]            from a response that looks unfamiliar     Truncated
//	[ReusedPosition]  from a send that got a used position      Truncated
//	[Recreation]      from the driver's error                   Truncated
//	[Survivors]       before a log outlives a loss              an earlier start of that loss
//	[Shortfall]       before a truncation is accepted           the padding that limits it
//	[BaseFacts]       before a rewritten partition is used      UnusableBase, DeletedBeforeCopy, TruncatedAfterBase
//	[Journal]         by doctor, which has no partition         Truncated, UnusableBase
//
// A [Hole] and a [DamagedPage] need no diagnosis, because a reader has failed at exactly those records.
// They stop only the consumers that reach them.
//
// testdata has the verdicts for each kind of facts. Package rewrite explains bases and their faults.
//
// # Why not gather everything first?
//
// That would need no questions. But most facts take a request, and matter only after a rare fault. Every poll and
// every use of a partition passes through these rules, so a sound partition must not pay for those requests.
package loss
