package config

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
)

// maxProblems is the number of problems that a report lists.
const maxProblems = 20

// Report collects the problems of a configuration, so that one run shows all of them.
type Report struct {
	// Origins names the file, variable or flag that set each key. Other keys have their
	// default.
	Origins map[string]string

	problems []string
	rejected map[string]bool
}

func (r *Report) add(format string, args ...any) {
	r.problems = append(r.problems, fmt.Sprintf(format, args...))
}

// Reject records a problem with the value of a key.
func (r *Report) Reject(key, format string, args ...any) {
	if r.rejected == nil {
		r.rejected = map[string]bool{}
	}
	r.rejected[key] = true
	r.add("%s: %s (%s)", key, fmt.Sprintf(format, args...), cmp.Or(r.Origins[key], "default"))
}

// RejectLines records each line of an error, if there is one. A line is "key: problem".
// It skips keys that were rejected before.
func (r *Report) RejectLines(err error) {
	if err == nil {
		return
	}
	before := maps.Clone(r.rejected)
	for line := range strings.Lines(err.Error()) {
		if key, text, _ := strings.Cut(strings.TrimSpace(line), ": "); !before[key] {
			r.Reject(key, "%s", text)
		}
	}
}

// Rejected reports whether a problem has been recorded for a key.
func (r *Report) Rejected(key string) bool { return r.rejected[key] }

// Problems returns one line for each problem. It shortens a long list.
func (r *Report) Problems() []string {
	if more := len(r.problems) - maxProblems; more > 1 {
		return append(r.problems[:maxProblems:maxProblems], fmt.Sprintf("and %d more problems", more))
	}
	return r.problems
}
