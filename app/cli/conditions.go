package cli

import (
	"errors"
	"slices"

	"github.com/spf13/cobra"
	"github.com/twmb/franz-go/pkg/kerr"
)

// existenceFlags holds the flags --if-exists and --if-not-exists. They turn a "does not exist" or
// "already exists" error into a normal result, so that a script can be run twice. They are applied
// to the cluster's response, because checking beforehand would race with other clients.
type existenceFlags struct{ ifExists, ifNotExists bool }

// addTo adds --if-exists or --if-not-exists to c, if it is a command that supports one.
func (f *existenceFlags) addTo(c *cobra.Command) {
	switch nameOf(c) {
	case "topics create", "users create":
		c.Flags().BoolVar(&f.ifNotExists, "if-not-exists", false, "leave what already exists unchanged, instead of failing")
	case "topics describe", "topics alter", "topics delete", "groups delete", "users delete":
		c.Flags().BoolVar(&f.ifExists, "if-exists", false, "skip what does not exist, instead of failing")
	}
}

// resultInsteadOf returns the result to report instead of an error, or "" if the flags do not cover the
// error.
func (f existenceFlags) resultInsteadOf(err error) string {
	is := func(targets ...error) bool {
		return slices.ContainsFunc(targets, func(target error) bool { return errors.Is(err, target) })
	}
	switch {
	case f.ifExists && is(kerr.UnknownTopicOrPartition, kerr.GroupIDNotFound, errNoSuchUser):
		return "does not exist"
	case f.ifNotExists && is(kerr.TopicAlreadyExists, errUserExists):
		return "already exists"
	}
	return ""
}

// apply replaces the errors that the flags cover with normal results, in the outcome of a command
// that changes resources (a [changeReport]). It returns any other result and error unchanged.
func (f existenceFlags) apply(output result, err error) (result, error) {
	report, ok := output.(changeReport)
	if !ok || !slices.ContainsFunc(report, func(c change) bool { return f.resultInsteadOf(c.err) != "" }) {
		return output, err
	}
	for i, c := range report {
		if result := f.resultInsteadOf(c.err); result != "" {
			report[i] = change{Name: c.Name, Result: result}
		}
	}
	// "topics alter" can report a missing topic twice, for configs and for partitions. Keep one entry.
	return slices.CompactFunc(report, func(a, b change) bool { return a.err == nil && a.Name == b.Name && a.Result == b.Result }).resultAndErrors()
}
