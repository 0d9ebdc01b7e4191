package avro

import (
	"crypto/sha256"
	"fmt"
	"hash"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// Encoding identifies what the bytes of a schema's records stand for. It ignores documentation, defaults,
// aliases and custom attributes. It is zero for a schema that cannot be parsed.
func Encoding(text string, references []syntax.Reference) syntax.Digest {
	root, err := new(avroParser).parseAll(text, references)
	if err != nil {
		return syntax.Digest{}
	}
	h := encodingHasher{out: sha256.New(), seen: map[*avroType]int{}}
	h.add(root)
	return syntax.Digest(h.out.Sum(nil))
}

type encodingHasher struct {
	out  hash.Hash
	seen map[*avroType]int // the named types, numbered by their first use
}

func (h encodingHasher) add(t *avroType) {
	if number, ok := h.seen[t.definition]; ok {
		fmt.Fprintf(h.out, "(%d)", number)
		return
	}
	if t.definition != nil {
		h.seen[t.definition] = len(h.seen)
	}
	fmt.Fprintf(h.out, "(%s %q %q %q %d %d", t.kind, t.name, t.logical, t.symbols, t.size, t.scale)
	for _, f := range t.fields {
		fmt.Fprintf(h.out, "%q", f.label)
		h.add(f.avroType)
	}
	for _, child := range t.children {
		h.add(child)
	}
	fmt.Fprint(h.out, ")")
}
