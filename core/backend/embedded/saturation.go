package embedded

import (
	"time"

	"github.com/iggykafka/gateway/internal/health/problem"
)

var _ problem.Meter = (*Store)(nil)

// Saturation implements problem.Meter.
func (r *reporter) Saturation() (level float64, saturatedFor time.Duration) {
	return r.of.dir.FS.Saturation.Level()
}
