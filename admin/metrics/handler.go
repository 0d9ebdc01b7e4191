// Package metrics serves the gateway's Prometheus metrics, and collects those
// that the request path does not: groups and consumer lag.
//
// This package is for programs that list their modules themselves. A plugin adds its metrics through the
// prometheus.Registerer that fx supplies. Only [Module], [Config] and the names that the manual shows are promised to
// stay.
package metrics

import (
	"cmp"
	"errors"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/promhttp"
	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
)

// scrapesAtOnce limits concurrent scrapes per format. Further ones get 503.
const scrapesAtOnce = 4

// scrapeTimeout is how long a scraper may take to read its response. A slow one
// holds a slot that others need.
const scrapeTimeout = 10 * time.Second

// handler serves a registry's metrics and the lags of the last scan. Scrapes and
// their errors are counted in the registry. A metric that cannot be collected is
// omitted, and the others are served. Responses are not compressed, because that
// would cost more than all the rest.
func handler(r *prometheus.Registry, fallback prometheus.Gatherer, s *stored) http.Handler {
	all := withFallback(r, fallback)
	serve := func(g prometheus.Gatherer) http.Handler {
		return promhttp.HandlerFor(g, promhttp.HandlerOpts{
			Registry:            r,
			ErrorHandling:       promhttp.ContinueOnError,
			MaxRequestsInFlight: scrapesAtOnce,
			DisableCompression:  true,
		})
	}
	return timely(scrapeTimeout, promhttp.InstrumentMetricHandler(r, withLags{text: serve(all), other: serve(s.gatherer(all)), store: s}))
}

// withFallback adds the metrics of fallback, which may be nil, that primary lacks.
func withFallback(primary, fallback prometheus.Gatherer) prometheus.Gatherer {
	if fallback == nil {
		return primary
	}
	return prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := primary.Gather()
		defaults, fallbackErr := fallback.Gather()
		for _, family := range defaults {
			families = addFamily(families, family)
		}
		return families, errors.Join(err, fallbackErr)
	})
}

// addFamily inserts a family in name order, unless there is one of its name.
func addFamily(families []*dto.MetricFamily, family *dto.MetricFamily) []*dto.MetricFamily {
	at, found := slices.BinarySearchFunc(families, family, func(a, b *dto.MetricFamily) int { return cmp.Compare(a.GetName(), b.GetName()) })
	if found {
		return families
	}
	return slices.Insert(families, at, family)
}

// timely aborts a response that is not read within timeout.
func timely(timeout time.Duration, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		// This fails only without a connection, as in tests, where no deadline is needed.
		_ = http.NewResponseController(w).SetWriteDeadline(time.Now().Add(timeout))
		next.ServeHTTP(w, r)
	})
}

// withLags serves metrics in the requested format. For text, the usual one, lags
// are encoded once per scan instead of once per scrape, because ten thousand of
// them are most of the response.
type withLags struct {
	text  http.Handler // without lags
	other http.Handler // with lags
	store *stored
}

func (h withLags) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if expfmt.NegotiateAccept(r.Header, expfmt.DefaultAcceptedFormats()...).FormatType() != expfmt.TypeTextPlain {
		h.other.ServeHTTP(w, r)
		return
	}
	seen := &status{ResponseWriter: w, code: http.StatusOK}
	h.text.ServeHTTP(seen, r)
	if seen.code == http.StatusOK {
		_, _ = w.Write(h.store.text())
	}
}

// status records a response's status code.
type status struct {
	http.ResponseWriter
	code int
}

func (s *status) WriteHeader(code int) {
	s.code = code
	s.ResponseWriter.WriteHeader(code)
}
