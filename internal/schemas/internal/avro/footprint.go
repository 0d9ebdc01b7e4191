package avro

import (
	"slices"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// The estimated memory in bytes of a parsed member of a JSON object, and of a parsed item of an array. An item costs
// more, because it may be the branch of a union, and so become a type of its own.
const memberBytes, itemBytes = 100, 260

// maxTokens limits the tokens of a schema. An ordinary schema of 2 MiB has fewer.
const maxTokens = 750_000

func parseSchemaJSON(text string) (syntax.Node, error) {
	if err := syntax.CheckTokens(text, maxTokens); err != nil {
		return syntax.Node{}, err
	}
	return syntax.ParseJSON([]byte(text))
}

// footprint estimates the memory of a schema from its JSON, before its types are built.
type footprint struct {
	bytes int
	// names is an upper bound for the bytes that namespaces add to full names. A namespace is written once, but is
	// repeated in the full name of every type inside it.
	names int
}

// add adds a JSON value and all that it contains. namespace is the length of the longest namespace that encloses the
// value. Any simple value other than a primitive type may be a name, and is charged that length.
func (f *footprint) add(n syntax.Node, namespace int) {
	for i, key := range n.Keys { // a key can be repeated
		switch text := n.Children[i].Text(); key {
		case "namespace":
			namespace = max(namespace, len(text))
		case "name":
			namespace = max(namespace, len(namespaceOf(text)))
		}
		f.bytes += memberBytes + len(key)
	}
	if n.Token == syntax.Array {
		f.bytes += itemBytes * len(n.Children)
	}
	f.bytes += len(n.Text())
	if n.Children == nil && !slices.Contains(avroPrimitives, n.Text()) {
		f.names += namespace
	}
	for _, child := range n.Children {
		f.add(child, namespace)
	}
}
