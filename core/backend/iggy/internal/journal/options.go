package journal

import (
	"cmp"
	"os"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// Options configures a journal. Only Stream is required.
type Options struct {
	// Stream holds only the journal's topics. It is created if missing.
	Stream string
	// Log gets one line per event that an operator can act on; nil drops them.
	Log *zap.Logger

	// These options concern the stored log.

	// Patience is how long commits wait for a stalled log before they fail as
	// unavailable (0 means 1s). A write that takes over half of it counts as slow, and
	// commits wait longer while writes are slow.
	Patience time.Duration
	// StoreSlowWrites makes the owner store how long its writes take while they are slow, under the reserved key
	// "grace". Any gateway can read that with SlowWrite, to extend its timeouts or to warn the operator.
	StoreSlowWrites bool
	// FloorBytes and FloorRecords set when a log is compacted: when it exceeds a floor
	// plus four times its content (0 means 8 MiB and 20,000 records).
	FloorBytes, FloorRecords int64
	// AcceptLoss opens a log even if the server has lost acknowledged records from
	// it. Otherwise that is an error.
	AcceptLoss bool
	// Unsaved, if set, is true while the journal waits for a restart of the server
	// because the server failed to write the log to its disk. That can happen in Open.
	Unsaved *atomic.Bool
	// Fsync creates the journal's topics so that records survive a power loss, on a
	// server that sets durability per topic. Otherwise they survive kill -9 of that server.
	Fsync bool
	// WriteBack is how long a replaced generation is kept if its successor is not synced (0 means
	// 2m). It must exceed the time in which the server's operating system writes a file to the disk.
	WriteBack time.Duration

	// These options concern the lease, in every mode.

	// Mode says how this gateway gets, keeps and loses the lease. The default is Untimed.
	Mode LeaseMode
	// ID names this gateway as the writer of its records, and Journal.Holder returns it. It must never have been used
	// before. The default is random.
	ID uuid.UUID
	// Host and PID identify this gateway to one that is refused the lease. They
	// default to those of the process.
	Host string
	PID  int
	// Gate, if set, sees the content before this gateway follows or claims the journal, and can make Open fail. The
	// backend uses it to compare its settings with those that the owner has stored.
	Gate Gate
	// TTL is how long an untimed lease, ours or another gateway's, lasts without a write (0 means 15s). It must be
	// well above Renew.
	TTL time.Duration
	// Renew is the longest time without a write before the owner renews its lease. 0 means 5s for an untimed lease.
	// For a timed one, it means a third of Grace, or without a grace a fifth of LeaseTime.
	Renew time.Duration

	// Only mode Untimed uses this option.

	// Sends, if set, holds back the sends on each connection until the lease names it.
	// The journal's own requests must bypass it, because they write that lease.
	Sends driver.SendGate

	// The modes Timed, Standby and Controller use these options.

	// LeaseTime is the duration of the lease, from the owner's last record (0 means TTL).
	LeaseTime time.Duration
	// Grace, if set, lets another gateway take over early: when the owner seems dead, and has been silent for that long.
	// In return, Current succeeds at once for only 0.9 graces after a renewal, and then waits for the next (current.go).
	// The grace grows while writes are slow, and reserves the key "grace".
	Grace time.Duration

	// The modes Standby and Controller use these options.

	// Follower, if set, lets other goroutines see the owner and the content while Open still follows the journal.
	Follower *Follower
	// Predecessors are the IDs of earlier owners that are known to have closed the journal. Open does not wait for
	// their leases.
	Predecessors lease.Predecessors
	// Election, if set, lets the owner keep the journal through an election that outlasts its lease.
	Election lease.Election

	// Mode Controller needs these options, and no other mode may set them.

	// PeerAddress is where the other active gateways reach this one. It is stored in the lease, which raises the
	// journal's format to version 3 for good.
	PeerAddress string
	// Deployment is given the content while Open follows the journal, and is asked whether the controller seems dead.
	Deployment Deployment
}

func (o Options) withDefaults() Options {
	if o.Host == "" {
		o.Host, _ = os.Hostname()
	}
	o.Host = o.Host[:min(len(o.Host), maxHost)]
	o.PID = cmp.Or(o.PID, os.Getpid())
	o.ID = cmp.Or(o.ID, uuid.New())
	o.Log = cmp.Or(o.Log, zap.NewNop())
	o.Unsaved = cmp.Or(o.Unsaved, new(atomic.Bool))
	o.Follower = cmp.Or(o.Follower, new(Follower))
	o.TTL = cmp.Or(o.TTL, 15*time.Second)
	if o.Mode.timed() {
		o.LeaseTime = cmp.Or(o.LeaseTime, o.TTL)
	} else {
		o.LeaseTime, o.Grace = 0, 0
	}
	o.Renew = cmp.Or(o.Renew, o.Grace/lease.RenewalsPerGrace, o.LeaseTime/5, 5*time.Second)
	o.Patience = cmp.Or(o.Patience, time.Second)
	o.WriteBack = cmp.Or(o.WriteBack, 2*time.Minute) // four times the default of Linux
	o.FloorBytes = cmp.Or(o.FloorBytes, 8<<20)
	o.FloorRecords = cmp.Or(o.FloorRecords, 20_000)
	return o
}
