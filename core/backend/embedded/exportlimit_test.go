package embedded

import (
	"context"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/core/backend/embedded/internal/cleaner"
	"github.com/iggykafka/gateway/internal/storage/sizelimit"
)

// LimitMetrics returns the metrics of the size limit.
func (s *Store) LimitMetrics() prometheus.Collector { return &s.limitReport.Metrics }

// ApplyLimit enforces a size limit once, on a store that has none.
func (s *Store) ApplyLimit(bytes int64) {
	_ = s.whileUp(func() error {
		cleaner.NewLimiter(sizelimit.Bytes(bytes), s.newCompactor(&s.components), cleaner.NewLimitReport(s.log)).Check(context.Background())
		s.dir.Space.LimitSegments(0)
		return nil
	})
}
