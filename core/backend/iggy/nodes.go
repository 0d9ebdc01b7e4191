package iggy

import (
	"context"
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/nodehealth"
	"github.com/iggykafka/gateway/internal/health/problem"
	"github.com/iggykafka/gateway/internal/health/restartcheck"
)

// nodeReporter is the part of a Store that reports the state of Iggy's nodes and replicas; see package nodehealth.
type nodeReporter struct {
	store   *Store
	monitor atomic.Pointer[nodehealth.Monitor] // nil until the store has connected
}

var (
	_ problem.Clustered    = (*Store)(nil)
	_ restartcheck.Checker = (*Store)(nil)
)

// monitorNodes is called once the store has connected. Only the holder of the journal scans the replicas.
func (r *nodeReporter) monitorNodes() error {
	s := r.store
	monitor := nodehealth.New(s.server, r.ownStreams)
	r.monitor.Store(monitor)
	s.tasks.Go(func(ctx context.Context) {
		monitor.Run(ctx, func() bool { return s.serving() == nil && s.owner.Load() != nil })
	})
	return s.register(replicaCollector{monitor})
}

// ownStreams returns the streams that the store uses, some of them several times. The store must be up.
func (r *nodeReporter) ownStreams() []string {
	streams := []string{r.store.cfg.InternalStream}
	for _, t := range r.store.catalog.Cached() {
		streams = append(streams, t.At.Stream)
		if t.Info.Config.Rewrite {
			streams = append(streams, t.BaseStream())
		}
	}
	return streams
}

// ClusterCauses implements problem.Clustered.
func (r *nodeReporter) ClusterCauses() []problem.Cause {
	if r.store.serving() != nil {
		return nil
	}
	return r.monitor.Load().Causes()
}

// CheckRestart implements restartcheck.Checker.
func (r *nodeReporter) CheckRestart(ctx context.Context) restartcheck.Verdict {
	if err := r.store.Healthy(ctx); err != nil {
		return restartcheck.Verdict{Reasons: []string{"the gateway is not ready: " + err.Error()}}
	}
	return r.monitor.Load().CheckRestart(ctx)
}

// journalFailure returns an error if Iggy responds, but does not serve the journal. It works on a standby too.
func (r *nodeReporter) journalFailure() error {
	if monitor := r.monitor.Load(); monitor != nil {
		return monitor.JournalFailure()
	}
	return nil
}

var underReplicated = prometheus.NewDesc("kafka_gateway_iggy_cluster_under_replicated_partitions",
	"Partitions of the Iggy cluster with a replica that is down or behind. Only the active gateway or the controller reports it, while it can ask the cluster.", nil, nil)

// replicaCollector reports the result of the last scan of the replicas.
type replicaCollector struct{ monitor *nodehealth.Monitor }

func (replicaCollector) Describe(descs chan<- *prometheus.Desc) { descs <- underReplicated }

func (c replicaCollector) Collect(metrics chan<- prometheus.Metric) {
	if count, known := c.monitor.UnderReplicated(); known {
		metrics <- prometheus.MustNewConstMetric(underReplicated, prometheus.GaugeValue, float64(count))
	}
}
