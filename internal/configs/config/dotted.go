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
			name := l.entryName(section, rest, s)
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

// entryName returns the part of path, the key of s without its section, that names the entry. A path
// without a value may name nothing but an entry.
func (l loader) entryName(section, path string, s setting) string {
	isKey := func(name string, needsPairs bool) bool {
		return slices.ContainsFunc(l.reference, func(k Key) bool {
			return k.Pattern == section+"."+AnyName+"."+name && (k.Pairs || !needsPairs)
		})
	}
	// The name of a key can be part of an entry's, as in app.configs.v1, and then only the nesting tells.
	// But a.configs: {} is the entry a without configs.
	if len(s.written) > 2 && s.written[0] == section {
		entry := s.written[1]
		below, _, _ := strings.Cut(s.written[2], ".")
		if isKey(below, false) || below == "" && !isKey(entry[strings.LastIndex(entry, ".")+1:], true) {
			return entry
		}
	}
	parts := strings.Split(path, ".")
	for i := 1; i < len(parts); i++ {
		if isKey(parts[i], i < len(parts)-1) {
			return strings.Join(parts[:i], ".")
		}
	}
	if s.empty {
		return path
	}
	return strings.Join(parts[:max(len(parts)-1, 1)], ".") // the last part is an unknown key
}
