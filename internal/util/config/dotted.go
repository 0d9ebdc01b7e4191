package config

import (
	"slices"
	"strings"
)

// nameDottedEntries lets the entries of a section have dots in a file, if they have a key "name". The
// entry a.b becomes the entry a_b with the name a.b, so that a variable or a flag can still set its keys.
func (l loader) nameDottedEntries(section string, settings []setting) (named []setting) {
	spellings := map[string]string{} // by the entry that they become
	for _, s := range settings {
		if rest, inSection := strings.CutPrefix(s.key, section+"."); inSection {
			name := l.entryName(section, rest, s.empty)
			entry := strings.ReplaceAll(name, ".", "_")
			s.key = section + "." + entry + rest[len(name):]
			nameKey := section + "." + entry + ".name"
			switch earlier, seen := spellings[entry]; {
			case seen && earlier != name:
				l.add("%s.%s: collides with %s, because dots count as underscores (%s)", section, name, earlier, s.origin)
			case name != entry && s.key == nameKey:
				l.add("%s.%s.name: the entry has a dot, so it is the name; remove this key (%s)", section, name, s.origin)
			case name != entry && !seen:
				named = append(named, setting{key: nameKey, text: name, origin: s.origin, inFile: true})
			}
			spellings[entry] = name
		}
		named = append(named, s)
	}
	return named
}

// entryName returns the part of path, a key without its section, that names the entry. A path
// without a value may name nothing but an entry.
func (l loader) entryName(section, path string, empty bool) string {
	parts := strings.Split(path, ".")
	for i := 1; i < len(parts); i++ {
		if slices.ContainsFunc(l.reference, func(k Key) bool {
			return k.Pattern == section+"."+AnyName+"."+parts[i] && (k.Pairs || i == len(parts)-1)
		}) {
			return strings.Join(parts[:i], ".")
		}
	}
	if empty {
		return path
	}
	return strings.Join(parts[:max(len(parts)-1, 1)], ".") // the last part is an unknown key
}
