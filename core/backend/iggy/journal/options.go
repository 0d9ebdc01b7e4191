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
	if o.PID == 0 {
		o.PID = os.Getpid()
	}
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.Unsaved == nil {
		o.Unsaved = new(atomic.Bool)
	}
	if o.Follower == nil {
		o.Follower = new(Follower)
	}
	if o.TTL == 0 {
		o.TTL = 15 * time.Second
	}
	if o.Standby && o.LeaseTime == 0 {
		o.LeaseTime = o.TTL
	}
	if !o.Standby {
		o.Grace = 0
	}
	if o.Renew == 0 {
		o.Renew = cmp.Or(o.Grace/lease.RenewalsPerGrace, o.LeaseTime/5, 5*time.Second)
	}
	if o.ID == uuid.Nil {
		o.ID = uuid.New()
	}
	if o.Patience == 0 {
		o.Patience = time.Second
	}
	if o.FloorBytes == 0 {
		o.FloorBytes = 8 << 20
	}
	if o.FloorRecords == 0 {
		o.FloorRecords = 20_000
	}
	return o
}
