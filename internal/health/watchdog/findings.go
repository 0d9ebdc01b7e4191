package watchdog

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/health/problem"
)

// This file turns findings into one problem for each cause.

const (
	seeLogs = "see the logs of the gateway and its storage"
	// maxErrorLength limits what a plugin's error adds to a message, in characters.
	maxErrorLength = 500
)

// finding is a problem of one subject.
type finding struct {
	subject
	since time.Time

	// A condition has these. With everywhere, it is about all partitions that the gateway leads.
	problem.Cause
	everywhere bool
	gateway    int32 // set only for one that is absent

	// An alarm has these instead.
	err        error
	needsWrite bool
}

// coverage is the set of subjects whose failures are explained by problems that are already listed. The alarms of
// those subjects are suppressed.
type coverage struct {
	everything bool
	requests   bool // the metadata or the controller fails, which any request may need
	partitions map[backend.Partition]bool
}

func coverageOf(listed []finding) coverage {
	c := coverage{partitions: map[backend.Partition]bool{}}
	for _, f := range listed {
		switch {
		case f.everywhere:
			c.everything = true
		case f.partition != wholeGateway:
			c.partitions[f.partition] = true
		case f.err != nil, f.Cause == noController:
			c.requests = true
		}
	}
	return c
}

func (c coverage) covers(s subject) bool {
	switch {
	case c.everything, c.partitions[s.partition]:
		return true
	case !s.op.ofClients(), s.op == opConnect, s.partition != wholeGateway:
		return false
	}
	// A request that names no partition may still wait for one, as the end of a transaction does.
	return c.requests || s.op != opGroups && len(c.partitions) > 0
}

var wordWithDigits = regexp.MustCompile(`\w*\d\w*`)

// rootCause returns what the errors of one cause have in common: the innermost error, without
// numbers such as a partition, an offset or a port. It goes by the text, because not every layer
// wraps its errors, and those of another gateway have lost their types.
func rootCause(err error) string {
	layers := strings.Split(err.Error(), ": ")
	return wordWithDigits.ReplaceAllString(layers[len(layers)-1], "0")
}

// byCause groups findings. Each group begins with its lowest layer, which has the most precise error.
func byCause(found []finding) map[problem.Cause][]finding {
	slices.SortFunc(found, func(a, b finding) int {
		return cmp.Or(cmp.Compare(a.op, b.op), strings.Compare(a.listener, b.listener),
			slices.Compare(a.partition.Topic[:], b.partition.Topic[:]), cmp.Compare(a.partition.Index, b.partition.Index))
	})
	groups := map[problem.Cause][]finding{}
	for _, f := range found {
		key := f.Cause
		if f.err != nil {
			key.Message = rootCause(f.err)
		}
		groups[key] = append(groups[key], f)
	}
	return groups
}

// describe returns the cause of such a group. overloaded says that the volume is at its limit.
func describe(group []finding, overloaded bool) problem.Cause {
	first := group[0]
	if first.err == nil {
		return first.Cause
	}
	var activities []string
	for _, f := range group {
		activity := operations[f.op].activity
		if f.op == opConnect {
			activity += " to listener " + f.listener
		}
		if !slices.Contains(activities, activity) {
			activities = append(activities, activity)
		}
	}
	c := problem.Cause{
		Kind: operations[first.op].kind, Remedy: seeLogs,
		Message: fmt.Sprintf("its %s keep failing: %.*v", english.WordSeries(activities, "and"), maxErrorLength, first.err),
	}
	switch {
	case overloaded && isTimeout(first.err): // nothing has failed, so the log has nothing
		c.Message = fmt.Sprintf("its %s take too long, because the volume is at its limit", english.WordSeries(activities, "and"))
		c.Remedy = saturated.Remedy
	case first.op.ofClients():
		c.Remedy = "see the gateway's log; this is listed until clients succeed, or for 5 minutes after the last failure"
	case slices.ContainsFunc(group, func(f finding) bool { return f.needsWrite }):
		c.Remedy += "; no probe detects this error, so it is listed until such a write succeeds"
	}
	return c
}

func oldestFirst(a, b problem.Problem) int {
	return cmp.Or(a.Since.Compare(b.Since), cmp.Compare(a.Gateway, b.Gateway), strings.Compare(a.Message, b.Message), strings.Compare(a.Remedy, b.Remedy))
}
