// Package diskguard protects Iggy from a full disk. [CheckSpace] keeps rewrites from filling it.
//
// A [Guard] stops writes to a server that has failed to write to its disk and
// would damage them (see driver.FailedWrites). Only Iggy 0.8 is such a server.
//
// A failed send affects one partition. A failed topic change affects all of them: the
// server keeps the change in memory only, and loses it at its restart, together with any
// records in a topic that it created. It cannot load later entries of its state log
// either. So all writes stop until the server has restarted.
package diskguard
