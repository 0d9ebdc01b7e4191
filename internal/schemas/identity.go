package schemas

import (
	"crypto/sha256"
	"encoding/base64"
	"fmt"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/internal/protobuf"
	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// A registry compares schemas in two ways. A registration must lose nothing, so it compares their
// [Content]. But applications do not send the text that was registered, only what their library prints
// for it. So a look-up compares meanings, which each format defines.
// Several IDs can have one meaning, and the closest wins.

// Likeness is how close a requested schema is to a stored one. A higher value is closer.
type Likeness int

const (
	// Different schemas never match.
	Different Likeness = iota
	// Generated means that Avro's code generator for Java makes the requested schema of the stored one.
	Generated
	// Reprinted means that Karapace stores the requested schema as the stored one, which loses parts of it.
	Reprinted
	// SameMeaning means that the schemas differ only in how they are written.
	SameMeaning
	// SameFingerprint means that they also have one [syntax.Parsed.Fingerprint].
	SameFingerprint
)

// Identity is what a registry needs to recognize a schema. Only for Avro does it cover the references.
type Identity struct {
	fingerprint, meaning syntax.Digest
	// withoutJava is the meaning of an Avro schema without the attribute that the code generator adds.
	withoutJava syntax.Digest
	// withoutRules is the result of protobuf.FingerprintWithoutRules.
	withoutRules syntax.Digest
	karapace     protobuf.KarapaceReprint
	parses       bool
	// A text has content, and a Protobuf descriptor has serialized, which covers its bytes. Protobuf in
	// both forms has compiled, which is the result of protobuf.File.Content.
	content, serialized, compiled syntax.Digest
}

// Identify takes the arguments of Parse, but also accepts a schema that Parse refuses, because
// another registry may have stored it.
func Identify(format sr.SchemaType, text string, references []Reference) (id *Identity) {
	id = &Identity{meaning: tokenMeaning(text)}
	if len(text) > maxSchemaBytes {
		return id
	}
	defer func() { _ = recover() }() // as in Parse; the tokens then decide
	if format == sr.TypeProtobuf && protobuf.DecodeDescriptor(text) != nil {
		data, _ := base64.StdEncoding.DecodeString(text) // it has just been decoded
		id.serialized = sha256.Sum256(data)
		id.withoutRules = protobuf.FingerprintWithoutRules(text, references)
	} else {
		id.content = ContentOf(format, text).digest()
	}
	d, err := Parse(format, text, references)
	id.parses = err == nil
	if err == nil && (format != sr.TypeAvro || syntax.WithoutComments(text) == text) { // 0.7.0 passed over Avro with comments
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

// SameContent reports whether a stored schema has all that a requested one has, and nothing else. A
// descriptor has the content of the source code that it was compiled from, or that the registry serves it for.
func (id *Identity) SameContent(stored *Identity) bool {
	if id.isDescriptor() {
		return id.compiled.Matches(stored.compiled) || id.serialized.Matches(stored.fingerprint)
	}
	return id.content.Matches(stored.content) && id.parses == stored.parses // a comment may lack its end
}

// IsReprintOf reports whether Karapace stores this text for another one, or for that one's descriptor.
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

// tokenMeaning is for a text with a syntax error. It ignores only white space and comments.
func tokenMeaning(text string) syntax.Digest {
	var tokens []byte
	l := syntax.Lexer{Rest: text}
	for token := l.Next(); token != ""; token = l.Next() {
		tokens = fmt.Appendf(tokens, "%d:%s", len(token), token)
	}
	return sha256.Sum256(tokens)
}
