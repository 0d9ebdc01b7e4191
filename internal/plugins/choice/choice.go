// Package choice resolves a configuration key that selects one of several implementations by name, as
// groups.coordinator does. The implementations that the program's modules provide are the candidates. The package also
// publishes the valid values of such a key, so that a configuration can be checked.
package choice

import (
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/plugins/wiring"
)

// Key is a key of the configuration whose value names one of the candidates in a list.
type Key[C any] struct {
	Name   string // "groups.coordinator"
	Kind   string // what candidates are, in the plural: "coordinators"
	NameOf func(C) string
	Group  wiring.Group // the fx value group that holds the candidates
	// Words are further valid values, which select no candidate.
	Words []string
}

// Of returns the candidate with the given name. If name is one of the key's Words, ok is false and there is no error.
// It is an error if name is unknown, or if a candidate has the same name as another candidate or as a word. Errors
// begin with the key's name.
func (k Key[C]) Of(name string, candidates []C) (found C, ok bool, err error) {
	names := slices.Clone(k.Words)
	for _, c := range candidates {
		own := k.NameOf(c)
		if slices.Contains(names, own) {
			return found, false, wiring.Clash(fmt.Errorf("%s: two %s have the name %q", k.Name, k.Kind, own), k.Group)
		}
		names = append(names, own)
		if own == name {
			found, ok = c, true
		}
	}
	if !ok && !slices.Contains(k.Words, name) {
		slices.Sort(names) // the order of a value group is random
		err = fmt.Errorf("%s: %w", k.Name, NoneOf(name, names))
	}
	return found, ok, err
}

// Make finds the candidate with the given name, and returns the result of build for it. It returns nil if name is one
// of the key's Words. If build returns nil, that is an error, whose message calls a T by the noun in what.
func Make[C, T any](k Key[C], name string, candidates []C, what string, build func(C) (T, error)) (none T, _ error) {
	chosen, ok, err := k.Of(name, candidates)
	if !ok {
		return none, err
	}
	made, err := build(chosen)
	if err == nil && any(made) == nil {
		err = fmt.Errorf("the candidate's Make returned a nil %s", what)
	}
	if err != nil {
		return none, fmt.Errorf("%s: %s: %w", k.Name, name, err)
	}
	return made, nil
}

// NoneOf is the error of a value that is not one of the names.
func NoneOf(value string, names []string) error {
	return fmt.Errorf("%q is none of %s", value, strings.Join(names, ", "))
}
