package config

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/iggykafka/gateway/internal/util/smallfile"
)

// Limits of the configuration file. Depth and counts apply after aliases are expanded.
const (
	maxFileSize  = 1 << 20
	maxDepth     = 16
	maxKeys      = 5000
	maxKeyLength = 1024
	maxValues    = 100_000 // keys, sections and list items
)

var errTooDeep = fmt.Errorf("is nested too deeply; the limit is %d levels", maxDepth)

func readYAML(path string, isSecret func(key string) bool) ([]setting, error) {
	content, err := smallfile.ReadStream(path, maxFileSize)
	if err != nil {
		return nil, err
	}
	return parseYAML(smallfile.Text(content), isSecret)
}

// parseYAML returns the values of a file as they are written. It ignores YAML's own types,
// in which 010 is 8 and 1.10 is 1.1. Errors never show a value, because it may be a secret.
func parseYAML(content []byte, isSecret func(key string) bool) ([]setting, error) {
	top, err := onlyDocument(content)
	switch {
	case err == nil && (top == nil || isNull(top)):
		return nil, nil
	case (err != nil || top.Kind != yaml.MappingNode) && property.Match(content):
		return nil, errors.New("is not YAML but has lines of the form key=value; config.example.yaml shows the format, " +
			"and docs/reference/migration.md lists the equivalents of Kafka's properties")
	case err != nil:
		return nil, explain(err, content)
	case top.Kind != yaml.MappingNode:
		return nil, errors.New(`is not a YAML mapping; write "key: value", with a space after the colon`)
	}
	f := flattener{isSecret: isSecret, seen: map[string]bool{}}
	if err := f.section("", top, 0); err != nil {
		return nil, err
	}
	return f.settings, nil
}

// onlyDocument returns the content of the first document. Only empty ones may follow it.
func onlyDocument(content []byte) (top *yaml.Node, err error) {
	decoder := yaml.NewDecoder(bytes.NewReader(content))
	for {
		var document yaml.Node
		switch err := decoder.Decode(&document); {
		case errors.Is(err, io.EOF):
			return top, nil
		case err != nil:
			return nil, err
		case top == nil:
			top = document.Content[0]
		case !isNull(document.Content[0]):
			return nil, fmt.Errorf("line %d: a second YAML document begins; remove the ---", document.Line)
		}
	}
}

var property = regexp.MustCompile(`(?m)^[\w.]+ *=`)

// commonMistakes explain the lines for which YAML's own errors do not name the cause.
var commonMistakes = []struct {
	line   *regexp.Regexp
	advice string
}{
	{regexp.MustCompile(`^ *\t\s*[^\s#]`), "is indented with a tab; YAML requires spaces"},
	{regexp.MustCompile(`^[^#"']*[:-] +\[[\da-fA-F.]*:[^\]]*\]:\d`), `write an IPv6 address in quotes, as in "[::1]:9092"`},
	{regexp.MustCompile("^```"), "remove the Markdown code fence"},
	{regexp.MustCompile(`^[\w. -]*:?\x{a0}`), "has a non-breaking space; replace it with an ordinary one"},
}

// explain rewrites a syntax error.
func explain(err error, content []byte) error {
	text := strings.TrimPrefix(err.Error(), "yaml: ")
	switch {
	case strings.Contains(text, "exceeded max depth"):
		return errTooDeep
	case strings.HasPrefix(text, "unknown anchor"):
		return errors.New("a value that begins with * must be in quotes")
	case strings.Contains(text, "UTF-8"):
		return errors.New("is not valid UTF-8; save the file in that encoding")
	}
	for i, line := range bytes.Split(content, []byte("\n")) {
		for _, mistake := range commonMistakes {
			if mistake.line.Match(line) {
				return fmt.Errorf("line %d: %s", i+1, mistake.advice)
			}
		}
	}
	return errors.New(text)
}

// flattener turns nested mappings into settings with dotted keys.
type flattener struct {
	isSecret func(key string) bool
	settings []setting
	written  []string // the keys that lead to the current value
	seen     map[string]bool
	values   int
}

// pair is one key of a mapping with its value.
type pair struct{ name, value *yaml.Node }

func (f *flattener) section(prefix string, mapping *yaml.Node, depth int) error {
	pairs, err := f.pairs(mapping, depth)
	if err != nil {
		return err
	}
	for i, p := range pairs {
		key := prefix + p.name.Value
		if len(key) > maxKeyLength {
			return fmt.Errorf("line %d: a key is longer than %d bytes", p.name.Line, maxKeyLength)
		}
		// YAML reads {password: a,b} as the password a, and a key b without a value. The error for that unknown key
		// would show a part of the secret, so refuse this form here.
		inBraces := mapping.Style&yaml.FlowStyle != 0
		nextHasNoValue := i+1 < len(pairs) && isNull(pairs[i+1].value) && pairs[i+1].value.Value == ""
		quoted := p.value.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0
		if inBraces && nextHasNoValue && !quoted && f.isSecret(key) {
			return fmt.Errorf("line %d: a secret with a comma must be in quotes, or the key after it has no value", p.name.Line)
		}
		f.written = append(f.written, p.name.Value)
		if p.value.Kind == yaml.MappingNode && len(p.value.Content) > 0 {
			err = f.section(key+".", p.value, depth+1)
		} else {
			err = f.leaf(key, p)
		}
		f.written = f.written[:len(f.written)-1]
		if err != nil {
			return err
		}
	}
	return nil
}

// pairs returns the keys of a mapping, followed by those that it merges with <<.
func (f *flattener) pairs(mapping *yaml.Node, depth int) ([]pair, error) {
	if depth >= maxDepth {
		return nil, errTooDeep
	}
	var pairs []pair
	var merged []*yaml.Node
	names := map[string]bool{}
	for nodes := range slices.Chunk(mapping.Content, 2) {
		name, nameErr := f.resolve(nodes[0])
		value, valueErr := f.resolve(nodes[1])
		switch {
		case nameErr != nil:
			return nil, nameErr
		case valueErr != nil:
			return nil, valueErr
		case name.Kind != yaml.ScalarNode:
			return nil, fmt.Errorf("line %d: a value that begins with { must be in quotes", name.Line)
		case name.ShortTag() == "!!merge" && value.Kind == yaml.SequenceNode:
			merged = append(merged, value.Content...)
		case name.ShortTag() == "!!merge":
			merged = append(merged, value)
		case names[name.Value]:
			return nil, fmt.Errorf("line %d: a key is set twice; remove one", name.Line)
		default:
			names[name.Value] = true
			pairs = append(pairs, pair{name, value})
		}
	}
	for _, node := range merged {
		other, err := f.resolve(node)
		if err != nil {
			return nil, err
		}
		if other.Kind != yaml.MappingNode {
			return nil, fmt.Errorf("line %d: << takes a mapping or a list of mappings", node.Line)
		}
		inherited, err := f.pairs(other, depth+1)
		if err != nil {
			return nil, err
		}
		for _, p := range inherited {
			if !names[p.name.Value] {
				names[p.name.Value] = true
				pairs = append(pairs, p)
			}
		}
	}
	return pairs, nil
}

func (f *flattener) leaf(key string, p pair) (err error) {
	switch {
	case f.seen[key]:
		return fmt.Errorf("line %d: a key is set twice, with dots and in its section; remove one", p.name.Line)
	case len(f.seen) == maxKeys:
		return fmt.Errorf("has more than %d keys", maxKeys)
	}
	f.seen[key] = true
	s := setting{key: key, line: p.name.Line, inFile: true, empty: isNull(p.value) || p.value.Kind == yaml.MappingNode}
	s.written = slices.Clone(f.written)
	if p.value.Kind == yaml.MappingNode {
		s.written = append(s.written, "")
	}
	if p.value.Kind == yaml.SequenceNode {
		s.items, err = f.list(p.value)
	} else if !s.empty {
		s.text, err = scalar(p.value)
	}
	f.settings = append(f.settings, s)
	return err
}

func (f *flattener) list(sequence *yaml.Node) ([]string, error) {
	items := make([]string, len(sequence.Content))
	for i, node := range sequence.Content {
		item, err := f.resolve(node)
		if err != nil {
			return nil, err
		}
		if item.Kind != yaml.ScalarNode || isNull(item) {
			return nil, fmt.Errorf("line %d: each item of a list must be a single value; quote one that has a colon, and give sections names instead of listing them", node.Line)
		}
		if items[i], err = scalar(item); err != nil {
			return nil, err
		}
	}
	return items, nil
}

// resolve follows an alias and counts the node against the limit.
func (f *flattener) resolve(n *yaml.Node) (*yaml.Node, error) {
	if f.values++; f.values > maxValues {
		return nil, fmt.Errorf("has more than %d values", maxValues)
	}
	if n.Kind == yaml.AliasNode {
		n = n.Alias
	}
	// YAML takes the password !secret for a tag, and nothing would be left of it.
	if n.Style&yaml.TaggedStyle != 0 && !slices.Contains(standardTags, n.ShortTag()) {
		return nil, fmt.Errorf("line %d: a value that begins with ! must be in quotes", n.Line)
	}
	return n, nil
}

var standardTags = []string{"!!str", "!!null", "!!timestamp", "!!binary", "!!map", "!!seq", "!!merge", "!!int", "!!float", "!!bool"}

func scalar(n *yaml.Node) (string, error) {
	text := n.Value
	if n.ShortTag() == "!!binary" && n.Decode(&text) != nil {
		return "", fmt.Errorf("line %d: a !!binary value is not valid base64", n.Line)
	}
	return text, nil
}

func isNull(n *yaml.Node) bool { return n.Kind == yaml.ScalarNode && n.ShortTag() == "!!null" }

// quotedItem matches the beginning of a list whose first item is in quotes.
var quotedItem = regexp.MustCompile(`^\[\s*("(\\.|[^"\\])*"|'(''|[^'])*')\s*([,\]]|$)`)

// flowList reads a text such as ["a,b", "c"], with which a variable or flag can put a comma in an
// item. Other texts with brackets, such as [a-z], [^"]+ and [::1]:9092,[::2]:9092, are not lists.
func flowList(text string) (items []string, isList bool, err error) {
	text = strings.TrimSpace(text)
	quoted := quotedItem.MatchString(text)
	several := strings.HasPrefix(text, "[") && strings.HasSuffix(text, "]") && strings.Contains(text, ",")
	if !quoted && !several && text != "[]" {
		return nil, false, nil
	}
	if top, err := onlyDocument([]byte(text)); err == nil && top.Kind == yaml.SequenceNode {
		if items, err = new(flattener).list(top); err == nil {
			return items, true, nil
		}
	}
	if quoted {
		return nil, true, errors.New(`is not a valid list; write it as ["first", "second"]`)
	}
	return nil, false, nil
}
