package metrics

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// The cost of a scrape of 10,000 lag series: of the page alone, as for scrapes within
// metrics.lag_interval, and with a scan of the store.
func BenchmarkScrapeLag(b *testing.B) {
	for _, interval := range []time.Duration{time.Hour, time.Nanosecond} {
		b.Run(fmt.Sprint(interval), func(b *testing.B) {
			f := newFake()
			for i := range 5000 {
				f.commit(fmt.Sprintf("group-%04d", i), 1, 2)
			}
			r := prometheus.NewRegistry()
			s := opened(f, Config{LagSeriesMax: 10_000, LagInterval: interval})
			r.MustRegister(s)
			h := handler(r, nil, s)
			b.ReportAllocs()
			for b.Loop() {
				h.ServeHTTP(httptest.NewRecorder(), httptest.NewRequest(http.MethodGet, "/metrics", nil))
			}
		})
	}
}
