package config

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// pluginSection is the section that holds the sections of all plugins.
const pluginSection = "plugins"

// Plugin is the configuration section of a plugin.
type Plugin struct {
	Name  string
	value reflect.Value // an addressable struct
}

// Plugins are the sections of a gateway's plugins, sorted by name.
type Plugins []Plugin

// NewPlugins sorts the sections. Two with the same name are an error.
func NewPlugins(sections []Plugin) (Plugins, error) {
	sorted := slices.SortedFunc(slices.Values(sections), func(a, b Plugin) int { return strings.Compare(a.Name, b.Name) })
	for i := 1; i < len(sorted); i++ {
		if a, b := sorted[i-1], sorted[i]; a.Name == b.Name {
			return nil, fmt.Errorf("%s.%s: declared twice, for the types %s and %s", pluginSection, a.Name, a.value.Type(), b.value.Type())
		}
	}
	return sorted, nil
}

// validName matches the names that can be part of an environment variable, in which two
// underscores stand for a dot.
var validName = regexp.MustCompile(`^[a-z][a-z0-9]*(_[a-z0-9]+)*$`)

// NewPlugin returns a section that holds a copy of defaults. It checks the names, tags and
// types of the fields.
func NewPlugin(name string, defaults any) (Plugin, error) {
	key := pluginSection + "." + name
	if !validName.MatchString(name) {
		return Plugin{}, fmt.Errorf("%s: invalid plugin name; use lower-case letters, digits and single underscores", key)
	}
	value := reflect.ValueOf(defaults)
	if value.Kind() != reflect.Struct {
		return Plugin{}, fmt.Errorf("%s: the settings must be a struct, not %T", key, defaults)
	}
	return Plugin{name, clone(value)}, checkStruct(key, value.Type(), map[string]bool{})
}

// checkStruct checks the fields of a section. It records their keys in seen.
func checkStruct(section string, t reflect.Type, seen map[string]bool) (err error) {
	if strings.Count(section, ".") >= maxDepth {
		return fmt.Errorf("%s: sections are nested too deeply", section)
	}
	for field := range t.Fields() {
		name, options := tagOf(field)
		key, kind := section+"."+name, Key{value: reflect.Zero(field.Type)}.Kind()
		fail := func(format string, args ...any) {
			err = errors.Join(err, fmt.Errorf("%s: field %s of %s %s", section, field.Name, t, fmt.Sprintf(format, args...)))
		}
		switch {
		case name == "-" || name == "" && len(options) == 0 && !field.IsExported():
		case !field.IsExported():
			fail("must be exported")
		case slices.Equal(options, []string{"squash"}) && field.Type.Kind() == reflect.Struct:
			err = errors.Join(err, checkStruct(section, field.Type, seen))
		case !validName.MatchString(name):
			fail(`needs a tag config:"name" with lower-case letters, digits and single underscores, or config:"-"`)
		case seen[key]:
			fail("repeats the name %s", name)
		case slices.ContainsFunc(options, func(option string) bool { return !slices.Contains(optionKinds[option], kind) }):
			fail("has an invalid option; secret is for strings and string slices, path for strings, and size for integers")
		case field.Type.Kind() == reflect.Struct && hasKeys(field.Type):
			err = errors.Join(err, checkStruct(key, field.Type, seen))
		case field.Type.Kind() == reflect.Map && field.Type.Key() == reflect.TypeFor[string]() && field.Type.Elem().Kind() == reflect.Struct:
			err = errors.Join(err, checkStruct(key+"."+AnyName, field.Type.Elem(), seen))
		case kind == "":
			fail("has the unsupported type %s", field.Type)
		}
		seen[key] = true
	}
	return err
}

// optionKinds lists the kinds of values that each tag option is for. "zero" is accepted because the gateway's own
// structs have it, and a plugin may reuse those.
var optionKinds = map[string][]Kind{"secret": {Text, List}, "path": {Text}, "size": {Int}, "zero": {Int, Duration}}

// hasKeys tells a section from an opaque struct such as time.Time.
func hasKeys(t reflect.Type) bool {
	return slices.ContainsFunc(reflect.VisibleFields(t), reflect.StructField.IsExported)
}

// Value returns a pointer to the plugin's settings.
func (p Plugin) Value() any { return p.value.Addr().Interface() }

func (p Plugin) root() root {
	return root{pluginSection + "." + p.Name + ".", p.value, func(*Key) {}}
}

// Validate calls the Validate method of each plugin's settings, if they have one, and adds
// the errors to the report. It reports whether there were none.
func (p Plugins) Validate(r *Report) bool {
	before := len(r.problems)
	for _, plugin := range p {
		plugin.validate(r)
	}
	return len(r.problems) == before
}

// validate attributes a line of the error that begins with the name of a key to that key.
func (p Plugin) validate(r *Report) {
	settings, ok := p.Value().(interface{ Validate() error })
	if !ok {
		return
	}
	err := settings.Validate()
	if err == nil {
		return
	}
	section := p.root()
	keys := Tree{[]root{section}}.Keys()
	for line := range strings.Lines(hideSecrets(err.Error(), keys)) {
		line = strings.TrimSpace(line)
		name, text, _ := strings.Cut(strings.TrimPrefix(line, section.prefix), ": ")
		if slices.ContainsFunc(keys, func(k Key) bool { return k.Name == section.prefix+name }) {
			r.Reject(section.prefix+name, "%s", text)
		} else {
			r.add("%s.%s: %s", pluginSection, p.Name, line)
		}
	}
}

// shortSecret is the length below which a secret is likely to be a part of ordinary words.
const shortSecret = 6

// hideSecrets replaces the values of the secret keys in text: as they are, as %q writes
// them, and without surrounding white space. A short value is replaced only as a whole word.
func hideSecrets(text string, keys []Key) string {
	var forms []string
	for _, k := range keys {
		for _, secret := range k.Strings() {
			if trimmed := strings.TrimSpace(secret); k.Secret && trimmed != "" {
				quoted := strconv.Quote(secret)
				forms = append(forms, secret, quoted[1:len(quoted)-1], trimmed)
			}
		}
	}
	if len(forms) == 0 {
		return text
	}
	slices.SortFunc(forms, func(a, b string) int { return len(b) - len(a) }) // one may begin with another
	for i, form := range forms {
		forms[i] = regexp.QuoteMeta(string([]rune(form))) // invalid bytes match as U+FFFD
		if len(form) < shortSecret && word.MatchString(form) {
			forms[i] = `\b` + forms[i] + `\b`
		}
	}
	return regexp.MustCompile(strings.Join(forms, "|")).ReplaceAllLiteralString(text, hidden)
}

var word = regexp.MustCompile(`^\w+$`)
