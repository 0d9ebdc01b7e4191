package choice

import (
	"slices"

	"go.uber.org/fx"
)

// Words lists all values that are valid for some configuration keys, given the modules of this program.
type Words struct {
	// Keys are named as in their help texts: "listeners.NAME.protocol" is that key of every listener.
	Keys  []string
	Names []string // sorted
}

// Out registers Words for the check of a configuration. A module that selects from candidates by name provides an Out,
// which it builds from those same candidates.
type Out struct {
	fx.Out
	Words Words `group:"gateway.words"`
}

// In asks for the Words of all modules.
type In struct {
	fx.In
	Words []Words `group:"gateway.words"`
}

// ByKey returns the valid values of each key. The map is never nil.
func (in In) ByKey() map[string][]string {
	names := map[string][]string{}
	for _, w := range in.Words {
		for _, key := range w.Keys {
			names[key] = w.Names
		}
	}
	return names
}

// Tell returns the Out which declares that names are the valid values of keys.
func Tell(names []string, keys ...string) Out {
	return Out{Words: Words{Keys: keys, Names: slices.Sorted(slices.Values(names))}}
}

// Tell returns the Out which declares the key's valid values: the names of the candidates, and the key's Words.
func (k Key[C]) Tell(candidates []C) Out {
	names := slices.Clone(k.Words)
	for _, c := range candidates {
		names = append(names, k.NameOf(c))
	}
	return Tell(names, k.Name)
}
