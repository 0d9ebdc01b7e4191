package schemas

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/protobuf"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// A registry compares schemas in two ways. A registration must lose nothing, so it compares their [Content]. A look-up
// has to be more lenient: an application does not send the text that was registered, but what its library prints for
// it. So a look-up compares meanings, which each format defines. Several stored schemas can have one meaning, and the
// look-up then takes the one with the highest [Likeness].

// Likeness is how close a requested schema is to a stored one. A higher value is closer.
type Likeness int

const (
	// Different schemas never match.
	Different Likeness = iota
	// Generated means that the requested schema is what Avro's code generator for Java makes of the stored one.
	Generated
	// Reprinted means that the stored schema is what Karapace stores for the requested one, with parts of it lost.
	Reprinted
	// SameMeaning means that the schemas differ only in how they are written.
	SameMeaning
	// SameFingerprint means that they also have one [syntax.Parsed.Fingerprint].
	SameFingerprint
)

// Identity has the digests by which a registry recognizes a schema. A digest that does not apply is zero, and matches
// nothing. The digests cover the schema's references only for Avro.
type Identity struct {
	fingerprint, meaning syntax.Digest
	// withoutJava is the meaning of an Avro schema without the attribute that the code generator adds.
	withoutJava syntax.Digest
	// withoutRules is the result of protobuf.FingerprintWithoutRules.
	withoutRules syntax.Digest
	karapace     protobuf.KarapaceReprint
	parses       bool
	// content is the digest of the Content, for anything but a Protobuf descriptor. serialized is the digest of a
	// descriptor's bytes. compiled is protobuf.File.Content, for Protobuf in both forms.
	content, serialized, compiled syntax.Digest
}

// Identify returns the identity of a schema. It takes the arguments of Parse, but also accepts a schema that Parse
// refuses, because another registry may have stored it.
func Identify(format sr.SchemaType, text string, references []Reference) (id *Identity) {
	id = &Identity{meaning: tokenMeaning(text)}
	if len(text) > maxSchemaBytes {
		return id
	}
	defer func() { _ = recover() }() // if a parser panics, the meaning stays that of the tokens
	if format == sr.TypeProtobuf && protobuf.DecodeDescriptor(text) != nil {
		data, _ := base64.StdEncoding.DecodeString(text) // it has just been decoded
		id.serialized = sha256.Sum256(data)
		id.withoutRules = protobuf.FingerprintWithoutRules(text, references)
	} else {
		id.content = ContentOf(format, text).digest()
	}
	d, err := Parse(format, text, references)
	id.parses = err == nil
	// Fingerprints must stay as in release 0.7.0, in which Avro with comments had none.
	if err == nil && (format != sr.TypeAvro || syntax.WithoutComments(text) == text) {
		id.fingerprint = d.Fingerprint
	}
	switch {
	case format == sr.TypeProtobuf:
		if file, err := protobuf.Describe(text, references); err == nil {
			id.meaning = file.Meaning()
			id.compiled = file.Content()
			id.karapace = file.Reprint(text)
		}
	case format == sr.TypeAvro && err == nil && d.Flaw == nil:
		id.meaning = d.avro.Meaning()
		id.withoutJava = d.avro.Meaning("avro.java.string")
	default:
		if node, err := syntax.ParseJSON([]byte(text)); err == nil {
			id.meaning = syntax.JSONMeaning(node)
		}
	}
	return id
}

func (id *Identity) isDescriptor() bool { return id.serialized != syntax.Digest{} }

// SameContent reports whether a stored schema has all that the requested one has, and nothing else. A requested
// descriptor matches stored source code if that compiles to it, or if the registry serves it as that code's descriptor.
func (id *Identity) SameContent(stored *Identity) bool {
	if id.isDescriptor() {
		return id.compiled.Matches(stored.compiled) || id.serialized.Matches(stored.fingerprint)
	}
	return id.content.Matches(stored.content) && id.parses == stored.parses // an unclosed comment changes only parses
}

// IsReprintOf reports whether this text is what Karapace stores for original, or for the descriptor of original.
func (id *Identity) IsReprintOf(original *Identity) bool {
	return id.reprintsSource(original) || id.reprintsDescriptor(original)
}

func (id *Identity) reprintsSource(original *Identity) bool {
	return id.karapace.FromSource && original.karapace.OfSource.Matches(id.meaning)
}

func (id *Identity) reprintsDescriptor(original *Identity) bool {
	return id.karapace.FromDescriptor && original.karapace.OfDescriptor.Matches(id.meaning)
}

// Likeness compares a requested schema with a stored one of the same format.
func (id *Identity) Likeness(stored *Identity) Likeness {
	switch {
	case id.fingerprint.Matches(stored.fingerprint), id.withoutRules.Matches(stored.fingerprint):
		return SameFingerprint
	case id.meaning.Matches(stored.meaning):
		return SameMeaning
	case id.isDescriptor() && stored.reprintsDescriptor(id), !id.isDescriptor() && stored.reprintsSource(id):
		return Reprinted
	case id.withoutJava.Matches(stored.meaning):
		return Generated
	}
	return Different
}

// tokenMeaning is the meaning of a text that cannot be parsed: its tokens, without white space and comments.
func tokenMeaning(text string) syntax.Digest {
	var tokens []byte
	l := syntax.Lexer{Rest: text}
	for token := l.Next(); token != ""; token = l.Next() {
		tokens = fmt.Appendf(tokens, "%d:%s", len(token), token)
	}
	return sha256.Sum256(tokens)
}
