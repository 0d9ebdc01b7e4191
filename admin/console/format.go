package console

import (
	"fmt"
	"html/template"
	"math"
	"net/url"
	"strings"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/util/escape"
)

// functions returns the template functions.
func functions(now func() time.Time, links openable) template.FuncMap {
	return template.FuncMap{
		"count":      func(n any) string { return humanize.Comma(integer(n)) },
		"plural":     plural,
		"noun":       noun,
		"byteRate":   func(r float64) string { return size(int64(math.Ceil(r))) + "/s" },
		"bytes":      size,
		"total":      total,
		"rate":       perSecondText,
		"percent":    func(share float64) string { return fmt.Sprintf("%.1f %%", 100*share) },
		"took":       tookText,
		"visible":    visible,
		"message":    func(s string) string { return visible(protocol.WithCurrentErrorNames(s)) },
		"link":       link,
		"tabs":       links.tabs,
		"may":        links.may,
		"words":      func(s fmt.Stringer) string { return strings.ReplaceAll(strings.ToLower(s.String()), "_", " ") },
		"iso":        func(t time.Time) string { return t.UTC().Format(time.RFC3339) },
		"utc":        func(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") },
		"relative":   func(t time.Time) string { return humanize.RelTime(t, now(), "ago", "from now") },
		"spark":      spark,
		"bar":        bar,
		"stateTag":   stateTag,
		"stateWords": func(s coordinator.State) string { return stateWords[s] },
	}
}

func integer(n any) int64 {
	switch n := n.(type) {
	case int:
		return int64(n)
	case int32:
		return int64(n)
	case int64:
		return n
	case uint64:
		return int64(n)
	case float64:
		return int64(n)
	}
	return 0
}

// plural formats a number and its noun: "1 group", "2 groups".
func plural(n any, one, many string) string {
	return humanize.Comma(integer(n)) + " " + noun(n, one, many)
}

// noun returns the form of a word that goes with a number.
func noun(n any, one, many string) string {
	if integer(n) == 1 {
		return one
	}
	return many
}

// size formats a byte count; a negative one means unknown.
func size(n int64) string {
	if n < 0 {
		return "unknown"
	}
	return humanize.IBytes(uint64(n))
}

func perSecondText(r float64) string {
	switch {
	case r == 0:
		return "0"
	case r < 0.01:
		return "< 0.01"
	case r < 10:
		return fmt.Sprintf("%.2f", r)
	case r < 100:
		return fmt.Sprintf("%.1f", r)
	}
	return humanize.Comma(int64(r + 0.5))
}

// tookText formats a duration; a negative one means unknown.
func tookText(d time.Duration) string {
	switch {
	case d < 0:
		return "–"
	case d < time.Millisecond:
		return fmt.Sprintf("%d µs", d.Microseconds())
	case d < 10*time.Millisecond:
		return fmt.Sprintf("%.1f ms", d.Seconds()*1e3)
	case d < time.Second:
		return fmt.Sprintf("%d ms", d.Milliseconds())
	}
	return fmt.Sprintf("%.1f s", d.Seconds())
}

// visible makes text from clients safe to display. Invisible characters,
// direction overrides and invalid UTF-8 become Go escapes, such as \u202e or
// \xff. Text over longestText runes is truncated.
func visible(s string) string {
	runes := 0
	for i := range s {
		if runes == longestText {
			return fmt.Sprintf("%s… (%s total)", escape.Text(s[:i]), plural(len(s), "byte", "bytes"))
		}
		runes++
	}
	return escape.Text(s)
}

// longestText is how many runes of one text a page shows.
const longestText = 300

// longestLink keeps URLs within servers' request line limits. A name that does
// not fit is shown without a link.
const longestLink = 8 << 10

// link returns the address of a page about a name, "" if it would be too long. The
// name is in the query, because a path does not keep names such as ".." or "a//b".
func link(page, name string) string {
	query := url.QueryEscape(name)
	if len(query) > longestLink {
		return ""
	}
	return Root + page + "?name=" + query
}

// tabs returns the links between the pages of a topic, or between the security pages.
func (o openable) tabs(view, topic string) []choice {
	if view == "topic" || view == "messages" || view == "message" {
		all := []choice{{"Details", link("topic", topic), view == "topic"}}
		if o.may("messages") {
			all = append(all, choice{"Messages", link("messages", topic), view != "topic"})
		}
		return all
	}
	var all []choice
	for _, tab := range [][2]string{{"security", "Summary"}, {"acls", "ACLs"}, {"users", "Users"}, {"quotas", "Quotas"}} {
		if page, label := tab[0], tab[1]; o.may(page) {
			all = append(all, choice{label, Root + page, view == page})
		}
	}
	return all
}
