package share

import (
	"errors"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/groups/share/window"
	"github.com/iggykafka/gateway/internal/health/fullness"
	"github.com/iggykafka/gateway/internal/health/fullness/fullnessmetric"
	"github.com/iggykafka/gateway/internal/util/metric"
)

// register adds the service's metrics to a registry, which may be nil.
func (s *Service) register(r prometheus.Registerer) error {
	if r == nil {
		return nil
	}
	var gauges metric.Set
	gauges.GaugeFunc("share_kept_records",
		"Records that have failed in a share group, and wait for a later delivery or for their dead letter. They count in the group's lag.", nil, s.keptRecords)
	gauges.GaugeFunc("share_stopped_partitions",
		"Share partitions that deliver no new records, because they have 10,000 kept ones.", nil, s.stoppedPartitions)
	gauges.GaugeFunc("share_open_dead_letters",
		"Dead letters of share groups that nobody has retried or dropped, including those of rejected records. The controller counts them every 10 seconds.",
		nil, func() float64 { return float64(s.openLetters.total.Load()) })
	return errors.Join(gauges.Register(r), s.losses.metrics.Register(r), r.Register(fullnessmetric.New(s.saver, fullness.ShareGroups)))
}

func (s *Service) keptRecords() float64 { return s.sum((*window.Window).Kept) }

func (s *Service) stoppedPartitions() float64 {
	return s.sum(func(w *window.Window) int64 {
		if w.Stopped() {
			return 1
		}
		return 0
	})
}

// sum adds up a value of all share partitions that this gateway has.
func (s *Service) sum(value func(*window.Window) int64) (total float64) {
	for _, p := range s.partitions.all() {
		p.with(func(w *window.Window) { total += float64(value(w)) })
	}
	return total
}
