package console

import (
	"fmt"
	"html/template"
	"slices"
	"strings"
)

// Charts contain only numbers, never text from clients. They repeat the text
// beside them, so they are hidden from screen readers. The style sheet sets their
// colours.
const (
	sparkWidth, sparkHeight = 120, 24
	barWidth, barHeight     = 100, 8
)

// spark draws a sparkline, scaled to its highest value.
func spark(values []float64) template.HTML {
	if len(values) < 2 {
		return ""
	}
	top := slices.Max(values)
	if top <= 0 {
		top = 1
	}
	step := float64(sparkWidth) / float64(len(values)-1)
	var line strings.Builder
	for i, v := range values {
		if i > 0 {
			line.WriteByte(' ')
		}
		fmt.Fprintf(&line, "%.1f,%.1f", float64(i)*step, 1+(sparkHeight-2)*(1-max(v, 0)/top))
	}
	return template.HTML(fmt.Sprintf( // #nosec G203 -- numbers alone
		`<svg class="spark" viewBox="0 0 %d %d" width="%d" height="%d" preserveAspectRatio="none" aria-hidden="true" focusable="false">`+
			`<polygon points="0,%d %s %d,%d"/><polyline points="%s"/></svg>`,
		sparkWidth, sparkHeight, sparkWidth, sparkHeight, sparkHeight, line.String(), sparkWidth, sparkHeight, line.String()))
}

// bar draws a share from 0 to 1. A non-zero share is always visible.
func bar(share float64) template.HTML {
	width := min(max(share, 0), 1) * barWidth
	if share > 0 {
		width = max(width, 1.5)
	}
	return template.HTML(fmt.Sprintf( // #nosec G203 -- numbers alone
		`<svg class="bar" viewBox="0 0 %d %d" width="%d" height="%d" preserveAspectRatio="none" aria-hidden="true" focusable="false">`+
			`<rect class="bar-all" width="%d" height="%d" rx="2"/><rect class="bar-part" width="%.1f" height="%d" rx="2"/></svg>`,
		barWidth, barHeight, barWidth, barHeight, barWidth, barHeight, width, barHeight))
}

// setShares scales the bars of n rows to the largest one. row returns a row's value, and where
// to store its share.
func setShares(n int, row func(i int) (value int64, share *float64)) {
	var largest int64 = 1
	for i := range n {
		value, _ := row(i)
		largest = max(largest, value)
	}
	for i := range n {
		value, share := row(i)
		*share = float64(value) / float64(largest)
	}
}
