// Package syntax has what the formats share to read the text of a schema: a lexer, a tree of JSON values, and limits.
package syntax

import (
	"crypto/sha256"
	"fmt"
	"hash/maphash"
	"regexp"
)

const (
	// MaxSchemaDepth limits the nesting of a schema's text. MaxNameBytes limits the length of a name, because the full
	// names of the elements inside it repeat that name.
	MaxSchemaDepth = 200
	MaxNameBytes   = 2000
	// MaxFullNamesBytes limits the sum of the full names in a schema and its references.
	MaxFullNamesBytes = 16 << 20
	// MaxReferences limits the schemas that one refers to, directly or not.
	MaxReferences = 200
)

// The errors for those limits.
var (
	ErrSchemaTooDeep = fmt.Errorf("the schema is nested deeper than %d levels", MaxSchemaDepth)
	ErrLongName      = fmt.Errorf("a name is longer than %d bytes", MaxNameBytes)
	ErrLongNames     = fmt.Errorf("the full names in the schema together exceed %d MiB", MaxFullNamesBytes>>20)
)

// Reference is the text of a schema, and the name by which another one refers to it.
type Reference struct{ Name, Text string }

// Parsed is what a registry learns of a schema in any format.
type Parsed struct {
	// Text is the form in which to store the schema: JSON without white space, and Protobuf as
	// source code even if it came as a descriptor.
	Text string
	// Fingerprint is equal for texts that differ only in their layout. It ignores references. It must be computed as in
	// release 0.7.0: it chooses among stored schemas with one meaning, so a change would change the ID that a look-up
	// finds.
	Fingerprint [sha256.Size]byte
	// Flaw is a violation of the format's specification that does not keep the schema from being compared. A registry
	// refuses a new schema with a flaw, but may have inherited such a schema from another registry.
	Flaw error
}

// Digest is a hash of some aspect of a schema. It is zero if that aspect does not apply to the schema.
type Digest [sha256.Size]byte

// Matches reports whether two digests apply, and are equal.
func (d Digest) Matches(other Digest) bool { return d != Digest{} && d == other }

var outlineSeed = maphash.MakeSeed()

// Hash returns a hash for an outline. It is valid in one process.
func Hash[T comparable](value T) uint64 { return maphash.Comparable(outlineSeed, value) }

// brackets matches the brackets of Protobuf and JSON. It also matches comments and strings, to skip the brackets in
// them.
var brackets = regexp.MustCompile(`(?s)//[^\n]*|/\*.*?(?:\*/|$)|"(?:[^"\\\n]|\\.)*"?|'(?:[^'\\\n]|\\.)*'?|[{}<>\[\]]`)

// CheckNesting fails for a text that is nested deeper than MaxSchemaDepth.
func CheckNesting(text string) error {
	depth := 0
	for _, token := range brackets.FindAllString(text, -1) {
		switch token {
		case "{", "<", "[":
			depth++
			if depth > MaxSchemaDepth {
				return ErrSchemaTooDeep
			}
		case "}", ">", "]":
			depth = max(depth-1, 0)
		}
	}
	return nil
}

// CheckTokens fails for a text with more than limit tokens. A parser takes hundreds of bytes for each.
func CheckTokens(text string, limit int) error {
	if len(text) <= limit {
		return nil
	}
	l := Lexer{Rest: text}
	for count := 1; l.Next() != ""; count++ {
		if count > limit {
			return fmt.Errorf("the schema has more than %d tokens", limit)
		}
	}
	return nil
}
