package app

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/knadh/koanf/providers/confmap"
	"github.com/knadh/koanf/v2"
	"go.yaml.in/yaml/v3"
)

// The tags that YAML gives to what it takes for something else than text.
const (
	tagText = "!!str"
	tagNull = "!!null"
	tagTime = "!!timestamp" // no key is one
)

var tagsOfNumbers = []string{"!!int", "!!float", "!!bool"}

// knownTags are all that mean something to YAML.
var knownTags = append([]string{tagText, tagNull, tagTime, "!!binary", "!!map", "!!seq", "!!merge"}, tagsOfNumbers...)

// parseYAML reads a file twice: as YAML takes its values, for which 012345 is 5349 and 1e3
// a number, and with all of them as the text that they are written as.
func parseYAML(content []byte) (values *koanf.Koanf, texts map[string]any, err error) {
	document, err := onlyDocument(content)
	if err != nil {
		return nil, nil, err
	}
	if err = checkQuotes(&document); err != nil {
		return nil, nil, err
	}
	takeAsText(&document, tagTime)
	if values, err = valuesOf(&document); err != nil {
		return nil, nil, err
	}
	takeAsText(&document, tagsOfNumbers...)
	written, err := valuesOf(&document)
	if err != nil {
		return nil, nil, err
	}
	return values, written.All(), nil
}

// onlyDocument returns the first document of a file, after which only empty ones may come.
func onlyDocument(content []byte) (first yaml.Node, err error) {
	documents := yaml.NewDecoder(bytes.NewReader(content))
	for err = documents.Decode(&first); err == nil; {
		var next yaml.Node
		if err = documents.Decode(&next); err == nil && next.Content[0].ShortTag() != tagNull {
			err = fmt.Errorf("yaml: line %d: another document begins; take the --- out", next.Line)
		}
	}
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return first, err
}

// checkQuotes refuses values that YAML would take apart: of the password !secret, which it
// takes for a tag, nothing would be left.
func checkQuotes(n *yaml.Node) error {
	if n.Style&yaml.TaggedStyle != 0 && !slices.Contains(knownTags, n.ShortTag()) {
		return fmt.Errorf("yaml: line %d: a value that begins with ! is not in quotes", n.Line)
	}
	if key := secretCutAtComma(n); key != nil {
		return fmt.Errorf("yaml: line %d: a secret with a comma is not in quotes, or the key after it has no value", key.Line)
	}
	for _, part := range n.Content {
		if err := checkQuotes(part); err != nil {
			return err
		}
	}
	return nil
}

// secretCutAtComma returns the key of a secret between braces that has no quotes and is followed
// by a key without a value, which is what YAML makes of {password: a,b}; nil where n has none.
func secretCutAtComma(n *yaml.Node) *yaml.Node {
	if n.Kind != yaml.MappingNode || n.Style&yaml.FlowStyle == 0 {
		return nil
	}
	for i := 0; i+3 < len(n.Content); i += 2 {
		key, value, nextValue := n.Content[i], n.Content[i+1], n.Content[i+3]
		name, _, _ := strings.Cut(key.Value, ":") // without a space after it, the colon ends no key
		quoted := value.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) != 0
		if isSecret("."+name) && !quoted && nextValue.ShortTag() == tagNull && nextValue.Value == "" {
			return key
		}
	}
	return nil
}

// takeAsText makes text of all values that have one of the tags, and of the names of keys.
func takeAsText(n *yaml.Node, tags ...string) {
	if n.Kind == yaml.ScalarNode && slices.Contains(tags, n.ShortTag()) {
		n.Tag = tagText
	}
	for i, part := range n.Content {
		if n.Kind == yaml.MappingNode && i%2 == 0 && part.Kind == yaml.ScalarNode && part.ShortTag() != "!!merge" {
			part.Tag = tagText
		}
		takeAsText(part, tags...)
	}
}

func valuesOf(document *yaml.Node) (*koanf.Koanf, error) {
	var sections map[string]any
	if err := document.Decode(&sections); err != nil {
		return nil, err
	}
	if err := eachOnce("", sections, map[string]bool{}); err != nil {
		return nil, err
	}
	values := koanf.New(".")
	return values, values.Load(confmap.Provider(sections, ""), nil)
}

// eachOnce refuses a key that is there as a.b and as b in a, which are two to YAML.
func eachOnce(prefix string, section map[string]any, seen map[string]bool) error {
	for _, name := range slices.Sorted(maps.Keys(section)) {
		key := prefix + name
		if inner, _ := section[name].(map[string]any); len(inner) > 0 {
			if err := eachOnce(key+".", inner, seen); err != nil {
				return err
			}
			continue
		}
		if seen[key] {
			return fmt.Errorf("%s is set twice, with dots and in a section; take one out", key)
		}
		seen[key] = true
	}
	return nil
}
