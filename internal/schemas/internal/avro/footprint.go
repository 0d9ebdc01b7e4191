package avro

import (
	"slices"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// The memory in bytes of what a JSON value is parsed to. Any value in an array may be the branch of a union.
const memberBytes, itemBytes = 100, 260

// maxTokens is above the count in an ordinary schema of 2 MiB.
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
	// names is what the namespaces add to the names inside them.
	names int
}

// add counts a value inside namespaces of which the longest has the given length.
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
