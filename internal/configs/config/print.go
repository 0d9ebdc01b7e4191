package config

import (
	"cmp"
	"fmt"
	"io"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"text/tabwriter"
)

// hidden replaces a secret.
const hidden = "(not shown)"

// WriteValues writes a table with each key, its value and its origin.
func WriteValues(w io.Writer, keys []Key, origins map[string]string) error {
	table := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	fmt.Fprintln(table, "KEY\tVALUE\tFROM")
	for _, k := range keys {
		fmt.Fprintf(table, "%s\t%s\t%s\n", k.Name, k.shown(), cmp.Or(origins[k.Name], "default"))
	}
	return table.Flush()
}

// WriteReference describes each key as a flag.
func WriteReference(w io.Writer, keys []Key) {
	for _, k := range keys {
		form := " " + strings.ToUpper(string(k.Kind()))
		if k.Kind() == Bool {
			form = "[=BOOL]"
		}
		fmt.Fprintf(w, "  --%s%s\n", k.Name, form)
		for _, line := range wrap(k.description(), 80) {
			fmt.Fprintf(w, "        %s\n", line)
		}
	}
}

// WriteExample writes a YAML file that shows every key with its current value, except for the secrets of plugins. All keys
// are commented out, so that a copy sets only those that its owner chooses. The sections are not, except for map entries
// named AnyName, because a section without keys has no effect.
func WriteExample(w io.Writer, keys []Key) {
	previous := ""
	for _, k := range keys {
		path := strings.Split(k.Name, ".")
		depth := len(path) - 1
		indent := func(level int) string {
			if slices.Contains(path[:level+1], AnyName) {
				return strings.Repeat("  ", level) + "# "
			}
			return strings.Repeat("  ", level)
		}
		fmt.Fprintln(w)
		for level := range depth {
			if !strings.HasPrefix(previous, strings.Join(path[:level+1], ".")+".") {
				fmt.Fprintf(w, "%s%s:\n", indent(level), path[level])
			}
		}
		previous = k.Name
		for _, line := range wrap(k.description(), 78-len(indent(depth))) {
			fmt.Fprintf(w, "%s# %s\n", indent(depth), line)
		}
		value := k.yaml()
		if k.Secret && k.OfPlugin() {
			value = `""`
		}
		fmt.Fprintf(w, "%s# %s: %s\n", strings.Repeat("  ", depth), path[depth], value)
	}
}

// OfPlugin reports whether a plugin declares the key.
func (k Key) OfPlugin() bool { return strings.HasPrefix(k.Name, pluginSection+".") }

// description is the key's help. The help of the gateway's own keys states the default.
func (k Key) description() string {
	if !k.OfPlugin() || k.Secret {
		return k.Help
	}
	return fmt.Sprintf("%s (default %s).", strings.TrimSuffix(k.Help, "."), k.shown())
}

// yaml formats the value, with quotes where YAML needs them.
func (k Key) yaml() string {
	value := k.String()
	switch {
	case k.Kind() == Text && !isPlain(value):
		return strconv.Quote(value)
	case k.Kind() == List && slices.ContainsFunc(k.Strings(), func(item string) bool { return !isPlain(item) }), k.Kind() == List && value == "":
		var quoted []string
		for _, item := range k.Strings() {
			quoted = append(quoted, strconv.Quote(item))
		}
		return "[" + strings.Join(quoted, ",") + "]"
	}
	return value
}

func isPlain(text string) bool {
	return !slices.Contains([]string{"", "~", "-", "?", "null"}, strings.ToLower(text)) &&
		!strings.ContainsAny(text, ":#{}[]*&!|>'%@`, ") && strconv.Quote(text) == `"`+text+`"`
}

// shown formats the value without a secret or the password of a URL.
func (k Key) shown() string {
	if k.Secret && k.String() != "" {
		return hidden
	}
	if u, err := url.Parse(k.String()); err == nil && u.User != nil {
		if _, has := u.User.Password(); has {
			return strconv.Quote(u.Redacted())
		}
	}
	if k.Kind() == List && k.String() != "" && !strings.Contains(strings.Join(k.Strings(), ""), ",") {
		return k.String()
	}
	return k.yaml()
}

// wrap breaks text into lines of at most width bytes, if its words allow that.
func wrap(text string, width int) (lines []string) {
	for _, word := range strings.Fields(text) {
		if last := len(lines) - 1; last >= 0 && len(lines[last])+1+len(word) <= width {
			lines[last] += " " + word
		} else {
			lines = append(lines, word)
		}
	}
	return lines
}
