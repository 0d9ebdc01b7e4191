package config

import (
	"slices"
	"strings"
)

// nameDottedEntries lets a file use dots in the names of a section's entries, although dots also separate the parts of
// a key. It is for sections whose entries have a key "name". The entry a.b becomes the entry a_b with the name a.b, so
// that a variable or a flag can still set its keys.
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

// entryName finds where the name of an entry ends, and where the key within that entry begins. path is the key of s
// without its section: for a.b.partitions, it returns a.b. If s has no value, the whole path may be the name.
func (l loader) entryName(section, path string, s setting) string {
	// isKey reports whether the entries have a key with this name. With needsPairs, it must be one that takes a
	// mapping, because only such a key can be followed by further parts.
	isKey := func(name string, needsPairs bool) bool {
		return slices.ContainsFunc(l.reference, func(k Key) bool {
			return k.Pattern == section+"."+AnyName+"."+name && (k.Pairs || !needsPairs)
		})
	}
	// An entry's name may contain the name of a key, as the topic app.configs.v1 does. So first go by how the file
	// nests its keys. The exception is "a.configs: {}", which means that the entry a has no configs.
	if len(s.written) > 2 && s.written[0] == section {
		entry := s.written[1]
		below, _, _ := strings.Cut(s.written[2], ".")
		if isKey(below, false) || below == "" && !isKey(entry[strings.LastIndex(entry, ".")+1:], true) {
			return entry
		}
	}
	// Otherwise, the name ends before the first part that is a key.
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
