package config

import (
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// Sources are the inputs of a configuration. Each overrides those before it.
type Sources struct {
	Defaults []Default
	File     string // "" for the one that FileVar names, if any
	Environ  []string
	Flags    map[string]string // by key
}

// Default is a value that a key has unless the user sets the key.
type Default struct{ Key, Value, Origin string }

// setting is the value that one source gives to one key.
type setting struct {
	key, origin string
	line        int      // in the file
	written     []string // the nested YAML keys that lead to it, followed by "" if the value is {}
	text        string
	items       []string // not nil for a YAML list
	empty       bool     // YAML's null or {}
	inFile      bool     // it is from the file, so text is not parsed as a list in brackets
}

// Load sets the keys from the sources. It does not stop at a problem.
func (t Tree) Load(from Sources) *Report {
	l := loader{Report: &Report{Origins: map[string]string{}}, reference: t.Reference(), environ: from.Environ}
	for _, r := range t.roots[1:] {
		l.plugins = append(l.plugins, strings.Split(r.prefix, ".")[1])
	}
	from.Environ = l.rejectJoinedVariables(from.Environ)
	var flags, settings []setting
	for _, d := range from.Defaults {
		settings = append(settings, setting{key: d.Key, text: d.Value, origin: d.Origin})
	}
	for key, value := range from.Flags {
		flags = append(flags, setting{key: key, text: value, origin: "flag --" + key})
	}
	file, env := l.readFile(from), fromEnv(from.Environ, l.reference)
	for i := range env {
		env[i].key = asSpelled(env[i].key, file)
	}
	for _, source := range [][]setting{file, env, flags} {
		slices.SortStableFunc(source, func(a, b setting) int { return strings.Compare(a.key, b.key) })
		settings = append(settings, source...)
	}
	names := make([]string, len(settings))
	for i, s := range settings {
		names[i] = s.key
	}
	l.keys = t.KeysWith(names)
	for _, s := range settings {
		l.apply(s)
	}
	l.expandPaths()
	return l.Report
}

// loader is the state of one Load. reference is the result of Tree.Reference, and keys are the keys that are being
// set.
type loader struct {
	*Report
	keys, reference []Key
	plugins         []string
	environ         []string
}

func (l loader) readFile(from Sources) []setting {
	path := from.File
	if path == "" {
		path = Getenv(from.Environ, FileVar)
	}
	if path == "" {
		return nil
	}
	name, err := ExpandPath(path, from.Environ)
	var settings []setting
	if err == nil {
		settings, err = readYAML(name, func(key string) bool { return l.secretIn(key) != "" })
	}
	if err != nil {
		l.add("configuration file %s: %v", path, err)
		return nil
	}
	for i := range settings {
		settings[i].origin = "file " + path
	}
	for _, k := range l.reference {
		if section, named := strings.CutSuffix(k.Pattern, "."+AnyName+".name"); named && !k.OfPlugin() {
			settings = l.nameDottedEntries(section, settings)
		}
	}
	for _, k := range l.reference {
		if k.Pairs {
			for _, name := range namesLike(k.Pattern, settings) {
				settings = l.joinPairs(name, k.Joined, settings)
			}
		}
	}
	return settings
}

// namesLike returns the keys that fit a pattern, and that the settings set or are under.
func namesLike(pattern string, settings []setting) (names []string) {
	depth := strings.Count(pattern, ".") + 1
	for _, s := range settings {
		parts := strings.Split(s.key, ".")
		if name := strings.Join(parts[:min(depth, len(parts))], "."); matches(pattern, name) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// joinPairs replaces the entries of a YAML mapping under a key with one list of name=value items. oneText says that
// the key stores them as one comma-separated text, so that an item cannot contain a comma.
func (l loader) joinPairs(key string, oneText bool, settings []setting) (others []setting) {
	joined := setting{key: key}
	for _, s := range settings {
		switch name, isEntry := strings.CutPrefix(s.key, key+"."); {
		case s.key == key && s.empty && oneText: // all entries are commented out
		case s.key == key && s.empty: // likewise, but keep it: it may be the only setting that creates its entry
			others = append(others, setting{key: key, origin: s.origin, items: []string{}})
		case !isEntry:
			others = append(others, s)
		case !oneText && (s.empty || s.items != nil):
			l.add("%s: the entry %q needs one value; write a list as a,b (%s)", key, name, s.origin)
		case s.empty || s.items != nil || oneText && strings.Contains(name+s.text, ",") || strings.Contains(name, "="):
			l.add("%s: the entry %q needs one value, and may not contain a comma (%s)", key, name, s.origin)
		default:
			joined.origin, joined.items = s.origin, append(joined.items, name+"="+s.text)
		}
	}
	if joined.items == nil {
		return others
	}
	if slices.ContainsFunc(others, func(s setting) bool { return s.key == key }) {
		l.add("%s: is set twice, as a value and as a mapping; remove one (%s)", key, joined.origin)
	}
	return append(others, joined)
}

func (l loader) apply(s setting) {
	var err error
	if i := slices.IndexFunc(l.keys, func(k Key) bool { return k.Name == s.key }); i >= 0 {
		l.Origins[s.key] = s.origin
		if err = set(l.keys[i], s); err != nil {
			l.Reject(s.key, "%v", err)
		}
		return
	}
	switch example, secret := l.keyIn(s.key), l.secretIn(s.key); {
	case s.empty && (example != "" || s.key == pluginSection): // all keys of a section are commented out
		return
	case example != "":
		err = fmt.Errorf("is a section; set the keys in it, such as %s", example)
	case secret != "": // the rest of the name is a part of the secret
		s.key, err = secret, errors.New("takes one value; write it in quotes, after a colon and a space")
	default:
		err = fmt.Errorf("unknown key; %s", l.suggest(s.key))
	}
	l.add("%s: %v (%s)", s.key, err, s.origin)
}

func set(k Key, s setting) error {
	switch {
	case s.empty && (k.Kind() == Text || k.Kind() == List):
		return errors.New(`has no value; set one or remove the key; write "" for an empty value, and quote null or ~`)
	case s.empty:
		return errors.New("has no value; set one or remove the key")
	case s.items != nil:
		return k.SetStrings(s.items)
	}
	if !s.inFile && (k.Kind() == List || k.Joined) {
		if items, isList, err := flowList(s.text); err != nil {
			return err
		} else if isList {
			return k.SetStrings(items)
		}
	}
	return k.Set(s.text)
}

// keyIn returns the first key of a section, or "" if there is no such section.
func (l loader) keyIn(section string) string {
	for _, k := range slices.Concat(l.keys, l.reference) {
		if strings.HasPrefix(k.Name, section+".") {
			return k.Name
		}
	}
	return ""
}

// secretIn returns the secret key that name is or begins with, or "". YAML makes a value a
// part of the name in "password: {value}" and in "{password:value}".
func (l loader) secretIn(name string) string {
	name, _, _ = strings.Cut(name, ":")
	parts := strings.Split(name, ".")
	for _, k := range l.reference {
		if n := strings.Count(k.Pattern, ".") + 1; k.Secret && n <= len(parts) && matches(k.Pattern, strings.Join(parts[:n], ".")) {
			return strings.Join(parts[:n], ".")
		}
	}
	return ""
}

var punctuation = strings.NewReplacer(".", "", "_", "", "-", "")

// suggest says what to write instead of an unknown key.
func (l loader) suggest(name string) string {
	bare := punctuation.Replace(strings.ToLower(name))
	for _, k := range l.keys {
		if punctuation.Replace(k.Name) == bare {
			return fmt.Sprintf("write %s, which is %s in the environment", k.Name, EnvName(k.Name))
		}
	}
	parts := strings.Split(name, ".")
	if len(parts) > 1 && parts[0] == pluginSection && !slices.Contains(l.plugins, parts[1]) {
		return fmt.Sprintf("this binary has no plugin with settings named %q", parts[1])
	}
	if slices.ContainsFunc(l.reference, func(k Key) bool { return k.Pattern == parts[0]+"."+AnyName+".name" }) {
		return "`kafka-gateway help keys` lists all keys; outside a file, a name with a dot belongs in its entry's key name"
	}
	return "`kafka-gateway help keys` lists all keys"
}

func (l loader) expandPaths() {
	for _, k := range l.keys {
		if !k.Path || k.Kind() != Text || l.Rejected(k.Name) {
			continue
		}
		path, err := ExpandPath(k.String(), l.environ)
		switch {
		case err == nil:
			err = k.Set(path)
		case errors.Is(err, errContent): // no later check may quote the value
			err = errors.Join(err, k.Set("(hidden)"))
		}
		if err != nil {
			l.Reject(k.Name, "%v", err)
		}
	}
}

// fileContent matches what belongs in a file, but is often given in place of its name.
var fileContent = regexp.MustCompile(`-----BEGIN ` + // PEM
	`|^LS0tLS1CRUdJTi` + // PEM in base64, as in a Kubernetes Secret
	`|^(MI[GI]|MHcC|MC4C)[A-Za-z0-9+/=\s]{60,}$` + // a key without PEM's first and last line
	`|^eyJ[\w-]+\.eyJ`) // a JWT

var errContent = errors.New("the name of a file is needed, not the key, certificate or token itself; save the text in a file, and name that file")

// ExpandPath expands ~ and variables in a file name, unless a file with that literal name
// exists. The first release did not expand names, and may have stored data under one.
// If the name is really a key or a token, the error does not quote it.
func ExpandPath(path string, environ []string) (string, error) {
	if _, err := os.Lstat(path); err == nil {
		return path, nil
	}
	expanded, err := parse.Path(path, func(name string) string { return Getenv(environ, name) })
	if fileContent.MatchString(expanded) {
		return "", errContent
	}
	return expanded, err
}
