package replica

import (
	"cmp"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/internal/replication/mirror"
	"github.com/iggykafka/gateway/internal/replication/replicastatus"
)

// collector is a prometheus.Collector for metrics that exist only at times. If it has no descriptions, the registry
// does not check its metrics.
type collector struct {
	descriptions []*prometheus.Desc
	collect      func(chan<- prometheus.Metric)
}

func (c collector) Collect(out chan<- prometheus.Metric) { c.collect(out) }

func (c collector) Describe(out chan<- *prometheus.Desc) {
	for _, d := range c.descriptions {
		out <- d
	}
}

// stateMetrics show what the follower does.
func (f *follower) stateMetrics() collector {
	state := prometheus.NewDesc("kafka_gateway_replica_state",
		"1 for the current state of a gateway with replica.source: following (it copies the source), waiting (a migrate command is copying instead), promoted, or standby (another gateway of the deployment does the copying).", []string{"state"}, nil)
	diverged := prometheus.NewDesc("kafka_gateway_replica_diverged_topics", "Topics in which the former source has records that this promoted gateway lacks. The gateway can find them only while the former source is reachable.", nil, nil)
	return collector{[]*prometheus.Desc{state, diverged}, func(out chan<- prometheus.Metric) {
		phase := f.phase.Load()
		out <- prometheus.MustNewConstMetric(state, prometheus.GaugeValue, 1, string(cmp.Or(phase.state, "standby")))
		if phase.state == replicastatus.Promoted {
			out <- prometheus.MustNewConstMetric(diverged, prometheus.GaugeValue, float64(phase.diverged))
		}
	}}
}

// runMetrics are the same as those of migrate run. Only the gateway that follows has them, and only until its
// promotion.
func (f *follower) runMetrics() collector {
	return collector{collect: func(out chan<- prometheus.Metric) {
		if f.progress.Verdict.Load() != nil {
			f.progress.Collect(out)
		}
	}}
}

// absenceMetric is for the source's side: it shows for how long no replica has contacted this gateway. It exists only
// if the gateway is meant to have a replica, and is not itself following a source.
func (f *follower) absenceMetric(meant bool, visits *mirror.Visits) collector {
	absent := prometheus.NewDesc("kafka_gateway_replica_absent_seconds", "Time since a replica last read this gateway's users, or since the gateway started if none has. Present on a primary with authorization.credential_readers.", nil, nil)
	started := time.Now()
	return collector{[]*prometheus.Desc{absent}, func(out chan<- prometheus.Metric) {
		isPrimary := f.Source == "" || f.phase.Load().state == replicastatus.Promoted
		if meant && isPrimary {
			since := *cmp.Or(visits.Last.Load(), &started)
			out <- prometheus.MustNewConstMetric(absent, prometheus.GaugeValue, time.Since(since).Seconds())
		}
	}}
}
