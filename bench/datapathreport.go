package main

import (
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
)

// print writes the medians, and then each gateway's ratios.
func (d dataPath) print(out io.Writer, rep *report) {
	rows, values := rep.rows(), map[string]map[string][]float64{} // by figure and target
	if len(rows) == 0 {
		return
	}
	fmt.Fprintf(out, "\n%s, delay %v, medians of %d round(s)\n\n", d.iggy.shown, d.delay, d.rounds)
	tab := tabwriter.NewWriter(out, 0, 0, 2, ' ', 0)
	defer tab.Flush()
	targets := []string{gatewayName, baselineName, nativeName, relayedName, kafkaName}
	fmt.Fprintf(tab, "figure\tunit\t%s\tgateway/baseline\n", strings.Join(targets, "\t"))
	for _, r := range rows {
		values[r.Figure] = r.Values
		fmt.Fprintf(tab, "%s\t%s", r.Figure, r.Unit)
		r.printMedians(tab, targets)
		fmt.Fprintf(tab, "\t%s\n", ratioText(ratios(r.Values[gatewayName], r.Values[baselineName])))
	}

	fmt.Fprintf(tab, "\nratio\t%s\t%s\n", gatewayName, baselineName)
	line := func(label string, of func(name string) []float64) {
		if v := of(gatewayName); len(v) > 0 {
			fmt.Fprintf(tab, "%s\t%s\t%s\n", label, ratioText(v), ratioText(of(baselineName)))
		}
	}
	for _, r := range rows {
		to := func(label string, reference []float64) {
			line(r.Figure+label, func(name string) []float64 { return ratios(r.Values[name], reference) })
		}
		figure, isDelayed := strings.CutSuffix(r.Figure, delayed)
		without := values[figure+undelayed]
		switch {
		case isDelayed && r.Unit == "ms":
			line(figure+", round trips added by the delay", func(name string) []float64 { return d.roundTrips(r.Values[name], without[name]) })
		case isDelayed:
			line(figure+", with to without delay", func(name string) []float64 { return ratios(r.Values[name], without[name]) })
		case r.Unit == "MB/s":
			to(", to native prepared", values[strings.Replace(r.Figure, libraryClient, preparedBatches, 1)][nativeName])
			to(", to native behind the relay", r.Values[relayedName])
			to(", to Kafka", r.Values[kafkaName])
		case strings.HasSuffix(r.Figure, serverRole+" CPU"):
			to(", to the relay", r.Values[relayedName])
			if rest, ten := strings.CutPrefix(r.Figure, tenGroupsZstd); ten {
				line(r.Figure+", to one group", func(name string) []float64 { return ratios(r.Values[name], values[oneGroupZstd+rest][name]) })
			}
			to(", to Kafka", r.Values[kafkaName])
		}
	}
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

// roundTrips returns for each round the number of delays by which two times in milliseconds differ.
func (d dataPath) roundTrips(with, without []float64) []float64 {
	var added, delays []float64
	for i := range min(len(with), len(without)) {
		added, delays = append(added, with[i]-without[i]), append(delays, d.delay.Seconds()*1e3)
	}
	return ratios(added, delays)
}

// ratioText returns the median of the rounds' ratios, and their range.
func ratioText(r []float64) string {
	switch len(r) {
	case 0:
		return "–"
	case 1:
		return fmt.Sprintf("%.2f", r[0])
	}
	return fmt.Sprintf("%.2f (%.2f–%.2f)", median(r), slices.Min(r), slices.Max(r))
}

// quotientText returns the ratio of two medians, and the range of the rounds' ratios, which contains it. Unlike
// the median of those ratios, it agrees with the medians that stand beside it.
func quotientText(a, b []float64) string {
	r := ratios(a, b)
	if len(r) < 2 {
		return ratioText(r)
	}
	rounds := min(len(a), len(b)) // an interrupted round may lack a target
	return fmt.Sprintf("%.2f (%.2f–%.2f)", median(a[:rounds])/median(b[:rounds]), slices.Min(r), slices.Max(r))
}
