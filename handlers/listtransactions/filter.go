package listtransactions

import (
	"context"
	"regexp"
	"regexp/syntax"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/coordinator/transaction"
	"github.com/iggykafka/gateway/core/handler"
)

// This file implements the filters of a ListTransactions request: by state, producer ID, duration
// and a regular expression for the transactional ID.

// states are Kafka's transaction states. The gateway never reports the last two.
var states = []string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

const (
	// maxPattern is the maximum length of a pattern in bytes. Even a short pattern can take much
	// memory to parse: \pL becomes a table of hundreds of ranges.
	maxPattern = 1024
	// patternMemory is the worst-case memory for parsing one byte of a pattern, in bytes.
	patternMemory = 8 << 10
	// maxNodes limits the syntax nodes of a pattern after repetitions such as x{100} are expanded.
	// nodeMemory is the memory for compiling one node, in bytes.
	maxNodes   = 8192
	nodeMemory = 1 << 10
)

// filter holds the conditions of a request. A condition is empty if the request's version lacks it.
type filter struct {
	states      []string
	producerIDs []int64
	// startedBefore is in ms since the epoch. It applies only if byDuration is set.
	startedBefore int64
	byDuration    bool
	pattern       *regexp.Regexp
}

// newFilter builds the filter for a request, and reserves memory for compiling its pattern. valid
// is false if the pattern is malformed or too large. An error closes the connection.
func newFilter(ctx context.Context, call handler.Call, req *kmsg.ListTransactionsRequest, now time.Time) (f filter, valid bool, err error) {
	f = filter{
		states: slices.Sorted(slices.Values(req.StateFilters)), producerIDs: slices.Sorted(slices.Values(req.ProducerIDFilters)),
		startedBefore: now.UnixMilli() - req.DurationFilterMillis, byDuration: req.Version >= 1 && req.DurationFilterMillis >= 0,
	}
	pattern := req.TransactionalIDPattern
	if pattern == nil || *pattern == "" {
		return f, true, nil
	}
	if err := call.Reserve(ctx, int64(min(len(*pattern), maxPattern))*patternMemory); err != nil {
		return f, false, err
	}
	nodes, valid := patternSize(*pattern)
	if !valid {
		return f, false, nil
	}
	// regexp.Compile parses the pattern a second time, so reserve the memory for parsing again.
	if err := call.Reserve(ctx, int64(len(*pattern))*patternMemory+int64(nodes)*nodeMemory); err != nil {
		return f, false, err
	}
	// Package regexp has an optimization for anchored patterns that copies each character class
	// once per repetition, which can take far more memory. The leading empty group turns it off.
	if f.pattern, _ = regexp.Compile("()" + *pattern); f.pattern == nil {
		return f, false, nil
	}
	// The pattern must match the whole ID. Longest lets the matches method test that by comparing
	// the matched text with the ID.
	f.pattern.Longest()
	return f, true, nil
}

// patternSize parses a pattern in RE2 syntax, which is Kafka's, and returns its expanded size.
func patternSize(pattern string) (nodes int, valid bool) {
	if len(pattern) > maxPattern {
		return 0, false
	}
	parsed, err := syntax.Parse(pattern, syntax.Perl)
	if err != nil {
		return 0, false
	}
	nodes = expandedSize(parsed)
	return nodes, nodes <= maxNodes
}

// expandedSize counts the syntax nodes of re as if its repetitions were written out.
func expandedSize(re *syntax.Regexp) int {
	size := 1
	if re.Op == syntax.OpLiteral {
		size = len(re.Rune)
	}
	for _, sub := range re.Sub {
		size += expandedSize(sub)
	}
	if re.Op == syntax.OpRepeat {
		size *= max(re.Min, re.Max, 1)
	}
	return size
}

func (f filter) matches(d *transaction.Description) bool {
	// As in Kafka, an ID without a transaction counts as having started long ago.
	if f.byDuration && max(d.Started.UnixMilli(), -1) >= f.startedBefore {
		return false
	}
	if !emptyOrContains(f.states, string(d.State)) || !emptyOrContains(f.producerIDs, d.Producer.ID) {
		return false
	}
	return f.pattern == nil || f.pattern.FindString(d.ID) == d.ID
}

// emptyOrContains reports whether a sorted list is empty or has the value.
func emptyOrContains[T string | int64](list []T, value T) bool {
	_, found := slices.BinarySearch(list, value)
	return found || len(list) == 0
}

// unknownStates returns the distinct state filters that are not names of Kafka transaction states.
func unknownStates(filters []string) []string {
	seen := make(map[string]bool)
	var found []string
	for _, state := range filters {
		if !seen[state] && !slices.Contains(states, state) {
			seen[state] = true
			found = append(found, state)
		}
	}
	return found
}
