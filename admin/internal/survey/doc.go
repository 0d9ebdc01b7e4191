// Package survey collects the state of partitions and groups that both the console and the metrics show.
package survey
