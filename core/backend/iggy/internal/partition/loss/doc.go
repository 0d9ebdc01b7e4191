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
package loss
