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
	// Sends, if set, holds back the sends on each connection until an untimed lease names it.
	// The journal's own requests must bypass it, because they write that lease.
	Sends driver.SendGate
	// Stream holds only the journal's topics. It is created if missing.
	Stream string
	// Host and PID identify this gateway to one that is refused the lease. They
	// default to those of the process.
	Host string
	PID  int
	// Log gets one line per event that an operator can act on; nil drops them.
	Log *zap.Logger
	// Renew is the longest time without a write before the owner renews its lease
	// (0 means 5s). TTL is how long another gateway waits for a write before taking
	// over (0 means 15s), and must be well above Renew.
	Renew, TTL time.Duration
	// Patience is how long commits wait for a stalled log before they fail as
	// unavailable (0 means 1s). A write that takes over half of it counts as slow, and
	// commits wait longer while writes are slow.
	Patience time.Duration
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
	// LeaseTime, if set, makes the lease a timed one: every other gateway waits that long
	// after the owner's last record, whatever the server says about the owner's connections.
	// Renew then defaults to a fifth of it. TTL still applies to other owners' untimed leases.
	LeaseTime time.Duration
	// Standby makes Open follow the journal of a live owner until its lease ends, instead of
	// failing with *OwnedError. The journal is lost when its own lease expires. LeaseTime
	// defaults to TTL.
	Standby bool
	// Follower, if set, receives the progress of a standby.
	Follower *Follower
	// PeerAddress, if set, is where other active gateways reach this one. It is stored in the
	// lease, which raises the journal's format to version 3 for good. It needs Standby.
	PeerAddress string
	// Gate, if set, can refuse the journal because of its content.
	Gate Gate
	// Grace, if set, is how long after a renewal Current succeeds without waiting for the next. A
	// standby takes over after that time if the owner seems dead. Renew then defaults to a third
	// of it. It grows while writes are slow. It needs a timed lease, and reserves the key "grace".
	Grace time.Duration
	// StoreSlowWrites makes SlowWrite work, and reserves the key "grace".
	StoreSlowWrites bool
	// ID is the Journal.Holder, which must never have been used before. The default is random.
	ID uuid.UUID
	// Predecessors are the IDs of earlier owners that are known to have closed the journal. A standby
	// does not wait for their leases.
	Predecessors lease.Predecessors
	// Deployment, if set, connects a standby with the other active gateways.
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
	if o.Standby {
		o.LeaseTime = cmp.Or(o.LeaseTime, o.TTL)
	} else if o.LeaseTime == 0 {
		o.Grace = 0
	}
	o.Renew = cmp.Or(o.Renew, o.Grace/lease.RenewalsPerGrace, o.LeaseTime/5, 5*time.Second)
	o.Patience = cmp.Or(o.Patience, time.Second)
	o.WriteBack = cmp.Or(o.WriteBack, 2*time.Minute) // four times the default of Linux
	o.FloorBytes = cmp.Or(o.FloorBytes, 8<<20)
	o.FloorRecords = cmp.Or(o.FloorRecords, 20_000)
	return o
}
