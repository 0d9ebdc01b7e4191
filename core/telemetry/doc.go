// Package telemetry receives the metrics of clients (KIP-714) and exports them as a bounded number of Prometheus
// series.
//
// This package is for the handlers of the two telemetry APIs, and for programs that list their modules themselves.
// Only [Module], [Config] and the names that the manual shows are promised to stay.
//
// A client first asks for its subscription, which says which metrics the operator wants and how often. It then pushes
// those metrics at that interval. A [Store] accepts or refuses these requests as a Kafka 4.4 broker does, and decodes
// the pushes. It is also a prometheus.Collector for the latest values of each client.
//
// # Series
//
// The metric org.apache.kafka.producer.connection.count becomes kafka_client_producer_connection_count, with the
// attributes of the data point as labels, and client_id and client_instance_id. Monotonic sums are counters and end
// in _total; other sums and gauges are gauges. A histogram or a summary is exported only as its count and its sum.
//
// # Bounds
//
// Clients choose ids, names and labels, so their numbers and lengths are limited, by [Config] and by constants in
// this package. A series that exceeds a limit is dropped and counted.
package telemetry
