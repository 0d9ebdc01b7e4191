package config

import (
	"reflect"
	"slices"
	"strings"
)

// AnyName stands for the name of a map entry in a key's pattern. The user chooses the name.
const AnyName = "NAME"

// Tree is the set of keys of some structs. Setting a key changes its struct.
//
// A field is a key if it has the tag `config:"name,option..."`.
// A field that is a struct is a section, or with the option squash a part of the
// enclosing one. A map from strings to structs is a section of named entries. A new entry
// has the value that its type's Default method returns, or else the zero value.
type Tree struct {
	roots []root
}

// root is the struct of the gateway's own keys, or that of a plugin.
type root struct {
	prefix   string // "" or "plugins.name."
	value    reflect.Value
	describe func(*Key)
}

// NewTree returns the keys of the struct that own points to, and those of the plugins.
// describe is called for each key of own, and may set what the field's tag lacks, such as the key's help.
func NewTree(own any, describe func(*Key), plugins Plugins) Tree {
	t := Tree{[]root{{"", reflect.ValueOf(own).Elem(), describe}}}
	for _, p := range plugins {
		t.roots = append(t.roots, p.root())
	}
	return t
}

// Keys returns the keys in the order of their fields.
func (t Tree) Keys() []Key { return t.walk(func(string) []string { return nil }) }

// Reference returns the keys of a copy of the tree in which each map has an entry named
// AnyName.
func (t Tree) Reference() []Key {
	t.roots = slices.Clone(t.roots)
	for i := range t.roots {
		t.roots[i].value = clone(t.roots[i].value)
	}
	return t.walk(func(string) []string { return []string{AnyName} })
}

// KeysWith creates the map entries that the named keys belong to, and returns all keys.
func (t Tree) KeysWith(names []string) []Key {
	return t.walk(func(prefix string) (entries []string) {
		for _, name := range names {
			rest, found := strings.CutPrefix(name, prefix)
			if entry, _, _ := strings.Cut(rest, "."); found && entry != "" {
				entries = append(entries, entry)
			}
		}
		return entries
	})
}

// walk lists the keys. It first adds the entries that wanted returns to each map.
func (t Tree) walk(wanted func(prefix string) []string) []Key {
	w := walker{wanted: wanted}
	for _, r := range t.roots {
		w.describe = r.describe
		w.section(node{name: r.prefix, pattern: r.prefix, value: r.value, store: func() {}})
	}
	return w.keys
}

type walker struct {
	wanted   func(prefix string) []string
	describe func(*Key)
	keys     []Key
}

// node is a struct, a map or a field that the walker visits. The name and the pattern of a struct or a map end in a
// dot, as in "listeners.external." and "listeners.NAME.".
type node struct {
	name, pattern string
	value         reflect.Value
	// store makes a change of value reach the tree's struct. It has work to do only inside a map; see walker.entries.
	store func()
}

// child returns a field or an entry of n. name and pattern are appended to those of n.
func (n node) child(name, pattern string, value reflect.Value) node {
	return node{name: n.name + name, pattern: n.pattern + pattern, value: value, store: n.store}
}

func (n node) key() Key { return Key{Name: n.name, Pattern: n.pattern, value: n.value, store: n.store} }

// section walks the fields of a struct.
func (w *walker) section(s node) {
	for field, value := range s.value.Fields() {
		name, options := tagOf(field)
		switch {
		case slices.Contains(options, "squash"):
			w.section(s.child("", "", value))
		case name == "" || name == "-":
		case value.Kind() == reflect.Struct:
			w.section(s.child(name+".", name+".", value))
		case value.Kind() == reflect.Map:
			w.entries(s.child(name+".", name+".", value))
		default:
			k := s.child(name, name, value).key()
			k.Help = field.Tag.Get("help")
			k.Size, k.Secret = slices.Contains(options, "size"), slices.Contains(options, "secret")
			k.Path, k.Zero = slices.Contains(options, "path"), slices.Contains(options, "zero")
			w.describe(&k)
			w.keys = append(w.keys, k)
		}
	}
}

// entries walks a map in the order of its names.
//
// Go cannot set a field of a map's value in place. So an entry's keys refer to a copy of it, and store puts that copy
// back into the map. The map may itself be a field of such a copy, so store then calls that of the map.
func (w *walker) entries(m node) {
	for _, name := range w.wanted(m.name) {
		if m.value.IsNil() {
			m.value.Set(reflect.MakeMap(m.value.Type()))
			m.store()
		}
		if key := reflect.ValueOf(name); !m.value.MapIndex(key).IsValid() {
			m.value.SetMapIndex(key, newEntry(m.value.Type().Elem()))
		}
	}
	names := m.value.MapKeys()
	slices.SortFunc(names, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
	for _, name := range names {
		entry := m.child(name.String()+".", AnyName+".", clone(m.value.MapIndex(name)))
		entry.store = func() {
			m.value.SetMapIndex(name, entry.value)
			m.store()
		}
		w.section(entry)
	}
}

func tagOf(field reflect.StructField) (name string, options []string) {
	parts := strings.Split(field.Tag.Get("config"), ",")
	return parts[0], parts[1:]
}

func newEntry(t reflect.Type) reflect.Value {
	entry := reflect.New(t)
	if m := entry.MethodByName("Default"); m.IsValid() && m.Type() == reflect.FuncOf(nil, []reflect.Type{t}, false) {
		return m.Call(nil)[0]
	}
	return entry.Elem()
}

// clone returns an addressable copy of v that shares no exported map or slice with it.
func clone(v reflect.Value) reflect.Value {
	c := reflect.New(v.Type()).Elem()
	c.Set(v)
	switch {
	case v.Kind() == reflect.Struct:
		for _, field := range c.Fields() {
			if field.CanSet() {
				field.Set(clone(field))
			}
		}
	case v.Kind() == reflect.Map && !v.IsNil():
		c.Set(reflect.MakeMap(v.Type()))
		for name, entry := range v.Seq2() {
			c.SetMapIndex(name, clone(entry))
		}
	case v.Kind() == reflect.Slice && !v.IsNil():
		c.Set(reflect.AppendSlice(reflect.MakeSlice(v.Type(), 0, v.Len()), v))
	}
	return c
}

// matches reports whether a key's name fits a pattern.
func matches(pattern, name string) bool {
	return slices.EqualFunc(strings.Split(pattern, "."), strings.Split(name, "."),
		func(want, got string) bool { return want == got || want == AnyName })
}
