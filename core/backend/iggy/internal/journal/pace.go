package journal

import (
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/lease"
)

// slowWriteStep is the precision of terms.SlowWrite, which would otherwise change with every write.
const slowWriteStep = 100 * time.Millisecond

// pace is a lease.Pace that knows which writes count as slow.
type pace struct {
	lease.Pace
	limit  time.Duration // the longest write that is not slow
	log    *zap.Logger
	warned bool // slow writes have been logged
}

// timed records the duration of a write, and logs when writes become slow or fast.
func (p *pace) timed(began time.Time) {
	now := time.Now()
	p.Wrote(now, now.Sub(began))
	took := p.Recurring(now)
	slow := took > p.limit
	switch {
	case slow && !p.warned:
		p.log.Warn("Iggy's storage is slow, so produce requests, commits and a failover take longer; check the disk and the network of the Iggy server",
			zap.Duration("write_time", took))
	case !slow && p.warned:
		p.log.Info("Iggy's storage is fast again")
	}
	p.warned = slow
}

// slowWrite returns the time that the next write is expected to take, or 0 unless that is slow.
func (p *pace) slowWrite(now time.Time) time.Duration {
	if took := p.Expected(now, lease.SlowMemory); took > p.limit {
		return (took + slowWriteStep - 1).Truncate(slowWriteStep)
	}
	return 0
}
