package cluster

import "github.com/prometheus/client_golang/prometheus"

const prefix = "kafka_gateway_iggy_cluster_"

var (
	nodeLabels = []string{"node", "address"}

	nodeUp     = prometheus.NewDesc(prefix+"node_up", "1 if a node of the Iggy cluster responds to the gateway, 0 otherwise.", nodeLabels, nil)
	nodeLeader = prometheus.NewDesc(prefix+"node_leader", "1 for the node that a quorum of the Iggy cluster names as its metadata leader, 0 for the others.", nodeLabels, nil)
	quorum     = prometheus.NewDesc(prefix+"quorum", "1 if a quorum of the Iggy cluster responds and has a leader, 0 otherwise.", nil, nil)
	elections  = prometheus.NewDesc(prefix+"leader_changes_total", "Changes of the Iggy cluster's metadata leader that the gateway has seen.", nil, nil)
)

// Describe implements prometheus.Collector.
func (c *Cluster) Describe(out chan<- *prometheus.Desc) {
	for _, desc := range []*prometheus.Desc{nodeUp, nodeLeader, quorum, elections} {
		out <- desc
	}
}

// Collect implements prometheus.Collector.
func (c *Cluster) Collect(out chan<- prometheus.Metric) {
	flag := func(desc *prometheus.Desc, set bool, labels ...string) {
		var value float64
		if set {
			value = 1
		}
		// A label can be invalid, because it comes from the server.
		if metric, err := prometheus.NewConstMetric(desc, prometheus.GaugeValue, value, labels...); err == nil {
			out <- metric
		}
	}
	status := c.Status()
	for _, n := range status {
		flag(nodeUp, n.Reachable, n.Name, n.Address)
		flag(nodeLeader, n.Leader, n.Name, n.Address)
	}
	flag(quorum, status.HasQuorum())
	out <- prometheus.MustNewConstMetric(elections, prometheus.CounterValue, float64(c.term.Load().number))
}
