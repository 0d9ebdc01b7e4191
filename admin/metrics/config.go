package metrics

import "time"

// Config is the section "metrics": limits for /metrics on the admin listener.
type Config struct {
	// LagSeriesMax is the maximum number of consumer lag series (default 10000; 0: lag
	// is not reported). A group has one series for each partition with a committed
	// offset, and as many are allowed for those without one. Over the limit,
	// the least recently used groups are omitted and counted.
	LagSeriesMax int `config:"lag_series_max,zero"`
	// LagInterval is how long consumer lag is cached, so that frequent scrapes add no
	// load to the storage backend (default 10s).
	LagInterval time.Duration `config:"lag_interval"`
	// TrafficTopicsMax is the maximum number of topics whose traffic is reported (default
	// 1000; 0: none). A topic has four series. Over the limit, the topics with the fewest
	// bytes in the last minute are omitted and counted. Sizes are reported for as many of the
	// largest topics. The console shows all topics.
	TrafficTopicsMax int `config:"traffic_topics_max,zero"`
}

// DefaultConfig returns the defaults.
func DefaultConfig() Config {
	return Config{LagSeriesMax: 10_000, LagInterval: 10 * time.Second, TrafficTopicsMax: 1000}
}
