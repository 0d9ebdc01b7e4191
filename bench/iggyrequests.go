package main

import (
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"slices"
	"strings"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// requestsUnit marks the figures of iggyRequestCounts. A round without such a request has no value.
const requestsUnit = "requests"

// iggyRequestCounts has the requests of a gateway to Iggy, by "operation" and again by "operation: cause".
type iggyRequestCounts map[string]float64

// countIggyRequests returns the requests since the gateway's start, or nil if they are unknown.
func (t *target) countIggyRequests() iggyRequestCounts {
	if t.metrics == "" {
		return nil
	}
	var counts iggyRequestCounts
	resp, err := (&http.Client{Timeout: connectTimeout}).Get(t.metrics)
	if err == nil {
		defer resp.Body.Close()
		counts, err = parseIggyRequests(resp.Body)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "bench: the table will lack requests to Iggy:", err)
	}
	return counts
}

func parseIggyRequests(page io.Reader) (iggyRequestCounts, error) {
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(page)
	if err != nil {
		return nil, err
	}
	counts := iggyRequestCounts{}
	for _, name := range []string{"kafka_gateway_iggy_request_duration_seconds", "kafka_gateway_iggy_requests_total"} {
		for _, m := range families[name].GetMetric() {
			labels := map[string]string{}
			for _, l := range m.GetLabel() {
				labels[l.GetName()] = l.GetValue()
			}
			if cause, ok := labels["cause"]; ok {
				counts[labels["operation"]+": "+cause] = m.GetCounter().GetValue()
			} else if labels["operation"] != "ping" {
				counts[labels["operation"]] = float64(m.GetHistogram().GetSampleCount())
			}
		}
	}
	return counts, nil
}

func (c iggyRequestCounts) since(before iggyRequestCounts) iggyRequestCounts {
	if before == nil {
		return nil
	}
	added := iggyRequestCounts{}
	for kind, n := range c {
		if n > before[kind] {
			added[kind] = n - before[kind]
		}
	}
	return added
}

// put reports the counts of a phase, each divided by per.
func (c iggyRequestCounts) put(phase string, per float64, put sink) {
	for kind, n := range c {
		put(phase+"\t"+kind, requestsUnit, n/per)
	}
}

// printIggyRequests writes the mean of each such figure, with the phases in their order.
func printIggyRequests(tab io.Writer, rows []row, rounds int) {
	var phases []string
	figures, gateways := map[string]row{}, map[string]bool{}
	for _, r := range rows {
		if r.Unit != requestsUnit {
			continue
		}
		if phase, _, _ := strings.Cut(r.Figure, "\t"); !slices.Contains(phases, phase) {
			phases = append(phases, phase)
		}
		figures[r.Figure] = r
		for name := range r.Values {
			gateways[name] = true
		}
	}
	names := slices.DeleteFunc(slices.Clone(formatServers), func(name string) bool { return !gateways[name] })
	if len(names) > 0 {
		fmt.Fprintf(tab, "\nphase\trequests to Iggy\t%s\n", strings.Join(names, "\t"))
	}
	for _, phase := range phases {
		for _, figure := range slices.Sorted(maps.Keys(figures)) {
			if !strings.HasPrefix(figure, phase+"\t") {
				continue
			}
			means := row{Median: map[string]float64{}}
			for name, values := range figures[figure].Values {
				for _, n := range values {
					means.Median[name] += n / float64(rounds)
				}
			}
			fmt.Fprint(tab, figure)
			means.printMedians(tab, names)
			fmt.Fprintln(tab)
		}
	}
}
