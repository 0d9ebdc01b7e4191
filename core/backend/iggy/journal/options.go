package journal

import (
	"cmp"
	"os"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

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
	} else {
		o.Grace = 0
	}
	o.Renew = cmp.Or(o.Renew, o.Grace/lease.RenewalsPerGrace, o.LeaseTime/5, 5*time.Second)
	o.Patience = cmp.Or(o.Patience, time.Second)
	o.FloorBytes = cmp.Or(o.FloorBytes, 8<<20)
	o.FloorRecords = cmp.Or(o.FloorRecords, 20_000)
	return o
}
