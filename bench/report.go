package main

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
)

// sink takes one figure of a measurement.
type sink func(figure, unit string, value float64)

// report collects the figures of all rounds, in the order of their first
// appearance.
type report struct {
	targets []*target
	rounds  int
	keys    []key
	values  map[key]map[string][]float64 // by target name, one a round
}

type key struct{ figure, unit string }

func newReport(targets []*target, rounds int) *report {
	return &report{targets: targets, rounds: rounds, values: map[key]map[string][]float64{}}
}

func (r *report) sink(t *target) sink {
	return func(figure, unit string, value float64) {
		k := key{figure, unit}
		if r.values[k] == nil {
			r.keys, r.values[k] = append(r.keys, k), map[string][]float64{}
		}
		r.values[k][t.name] = append(r.values[k][t.name], value)
	}
}

// row is one line of the table, and one object of the JSON output.
type row struct {
	Figure string               `json:"figure"`
	Unit   string               `json:"unit"`
	Values map[string][]float64 `json:"values"` // by target, one a round
	Median map[string]float64   `json:"median"`
	Ratio  *float64             `json:"ratio_a_to_b,omitempty"` // median over the rounds
	RatioC *float64             `json:"ratio_a_to_c,omitempty"`
}

func (r *report) rows() []row {
	var out []row
	for _, k := range r.keys {
		w := row{Figure: k.figure, Unit: k.unit, Values: r.values[k], Median: map[string]float64{}}
		for name, values := range w.Values {
			w.Median[name] = median(values)
		}
		w.Ratio, w.RatioC = ratio(w.Values["A"], w.Values["B"]), ratio(w.Values["A"], w.Values["C"])
		out = append(out, w)
	}
	return out
}

// ratios returns the ratio of a to b in each round.
func ratios(a, b []float64) (each []float64) {
	for i := range min(len(a), len(b)) { // an interrupted round may lack a target
		if b[i] != 0 {
			each = append(each, a[i]/b[i])
		}
	}
	return each
}

// ratio is their median, or nil if there is none.
func ratio(a, b []float64) *float64 {
	if each := ratios(a, b); len(each) > 0 {
		return new(median(each))
	}
	return nil
}

// tableLabels rewords figure names for the table. The names themselves must not
// change, because scripts select rows of the JSON output by them.
var tableLabels = strings.NewReplacer(
	"start to first answer", "start to first response",
	"resident at rest", "RSS when idle",
	"resident with", "RSS with",
	"each idle connection", "RSS per idle connection",
)

// fewestRounds returns how many rounds every figure has. After an error or an interrupt, that is fewer than planned.
func (r *report) fewestRounds() int {
	fewest := r.rounds
	for k, byTarget := range r.values {
		if k.unit == requestsUnit { // a round without such requests reports none
			continue
		}
		for _, values := range byTarget {
			fewest = min(fewest, len(values))
		}
	}
	return fewest
}

// heading says how many rounds the medians have.
func (r *report) heading() string {
	if fewest := r.fewestRounds(); fewest < r.rounds {
		return fmt.Sprintf("medians of as few as %d of the %d planned rounds", fewest, r.rounds)
	}
	return fmt.Sprintf("medians of %d round(s)", r.rounds)
}

// congestionControl returns the end of a heading, which names Linux's default for new TCP connections. It is empty on
// other systems. An algorithm that paces, such as BBR, makes sending on loopback much more expensive.
func congestionControl() string {
	name, err := os.ReadFile("/proc/sys/net/ipv4/tcp_congestion_control")
	if err != nil {
		return ""
	}
	return ", TCP congestion control " + strings.TrimSpace(string(name))
}

func (r *report) print(w io.Writer) {
	for _, t := range r.targets {
		fmt.Fprintf(w, "%s = %s\n", t.name, t.shown)
	}
	fmt.Fprintf(w, "%s%s\n\n", r.heading(), congestionControl())
	tab := tabwriter.NewWriter(w, 0, 0, 2, ' ', tabwriter.AlignRight)
	fmt.Fprint(tab, "figure\tunit\t")
	for _, t := range r.targets {
		fmt.Fprintf(tab, "%s\t", t.name)
	}
	for _, other := range letters[1:max(1, len(r.targets))] {
		fmt.Fprintf(tab, "A/%s\t", other)
	}
	fmt.Fprintln(tab)
	for _, row := range r.rows() {
		fmt.Fprintf(tab, "%s\t%s\t", tableLabels.Replace(row.Figure), row.Unit)
		for _, t := range r.targets {
			if v, ok := row.Median[t.name]; ok {
				fmt.Fprintf(tab, "%s\t", short(v))
			} else {
				fmt.Fprint(tab, "–\t")
			}
		}
		for _, ratio := range []*float64{row.Ratio, row.RatioC}[:max(0, len(r.targets)-1)] {
			if ratio != nil {
				fmt.Fprintf(tab, "%.2f\t", *ratio)
			} else {
				fmt.Fprint(tab, "–\t")
			}
		}
		fmt.Fprintln(tab)
	}
	tab.Flush()
}

// save writes the rows to a file as JSON, unless the name is empty.
func (r *report) save(name string) error {
	if name == "" {
		return nil
	}
	out, err := json.MarshalIndent(r.rows(), "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(name, append(out, '\n'), 0o644)
}

func short(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 1:
		return fmt.Sprintf("%.2f", v)
	}
	return fmt.Sprintf("%.4f", v)
}

// median returns the middle value; percentile the value below which a share p
// of them lies. Neither changes its argument.
func median(values []float64) float64 { return percentile(values, 0.5) }

func percentile(values []float64, p float64) float64 {
	if len(values) == 0 {
		return 0
	}
	sorted := slices.Sorted(slices.Values(values))
	if p == 0.5 && len(sorted)%2 == 0 {
		return (sorted[len(sorted)/2-1] + sorted[len(sorted)/2]) / 2
	}
	return sorted[min(int(p*float64(len(sorted))), len(sorted)-1)]
}

// printMedians writes a tab and a cell for each target.
func (r row) printMedians(tab io.Writer, targets []string) {
	for _, name := range targets {
		if v, ok := r.Median[name]; ok {
			fmt.Fprint(tab, "\t", short(v))
		} else {
			fmt.Fprint(tab, "\t–")
		}
	}
}

// quotientText returns the ratio of two medians, and the range of the rounds' ratios, which contains it. Unlike
// the median of those ratios, it agrees with the medians that stand beside it.
func quotientText(a, b []float64) string {
	r := ratios(a, b)
	switch len(r) {
	case 0:
		return "–"
	case 1:
		return fmt.Sprintf("%.2f", r[0])
	}
	rounds := min(len(a), len(b)) // an interrupted round may lack a target
	return fmt.Sprintf("%.2f (%.2f–%.2f)", median(a[:rounds])/median(b[:rounds]), slices.Min(r), slices.Max(r))
}
