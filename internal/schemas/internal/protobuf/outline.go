package protobuf

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// Outline hashes the names in a text, which need not be valid.
func Outline(text string) uint64 {
	if file := DecodeDescriptor(text); file != nil {
		return descriptorOutline(file)
	}
	return protobufOutline(&syntax.Lexer{Rest: strings.TrimPrefix(text, "\ufeff")}, "", 0)
}

// protobufName hashes one name. It returns 0 for the names that a map's entry and its fields can have, because the
// entry may or may not be written out. It ignores case, because a group's field has the group's name in lower case.
func protobufName(name string) uint64 {
	name = strings.ToLower(name)
	if name == "" || name == "key" || name == "value" || strings.HasSuffix(name, "entry") {
		return 0
	}
	return syntax.Hash(name)
}

// descriptorOutline covers the package, and the names of messages, fields and the values of enums.
func descriptorOutline(file *descriptorpb.FileDescriptorProto) uint64 {
	return protobufName(file.GetPackage()) + typesOutline(file.GetMessageType(), file.GetEnumType())
}

func typesOutline(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) (sum uint64) {
	for _, m := range messages {
		sum += protobufName(m.GetName()) + typesOutline(m.GetNestedType(), m.GetEnumType())
		for _, f := range m.GetField() {
			sum += protobufName(f.GetName())
		}
	}
	for _, e := range enums {
		for _, v := range e.GetValue() {
			sum += protobufName(v.GetName())
		}
	}
	return sum
}

// protobufOutline computes the hash of descriptorOutline from source code. It consumes the statements of one block.
// keyword is the first word of the statement that opened the block, such as "message", or "" for the whole file.
func protobufOutline(l *syntax.Lexer, keyword string, depth int) (sum uint64) {
	var statement []string
	for token := l.Next(); token != "" && token != "}" && depth <= syntax.MaxSchemaDepth; token = l.Next() {
		option := len(statement) > 0 && statement[0] == "option"
		switch {
		case token == "[", token == "{" && option:
			l.Skip(token)
		case token != ";" && token != "{":
			statement = append(statement, token)
		case option || len(statement) == 0:
			statement = statement[:0]
		default:
			sum += statementOutline(statement, keyword, token == "{")
			if token == "{" {
				sum += protobufOutline(l, statement[0], depth+1)
			}
			statement = statement[:0]
		}
	}
	return sum
}

// statementOutline hashes the name that a statement declares. within is the keyword of the enclosing block.
func statementOutline(statement []string, within string, opensBlock bool) (sum uint64) {
	equals := slices.Index(statement, "=")
	if equals < 1 {
		if statement[0] == "package" || statement[0] == "message" {
			return protobufName(strings.Join(statement[1:], ""))
		}
		return 0
	}
	name := protobufName(statement[equals-1])
	// A name before "=" is that of a field or of an enum's value, except at the top level and in an extension. The
	// keyword is matched as a prefix, because "extend.pkg.Type" is one token.
	if within != "" && !strings.HasPrefix(within, "extend") {
		sum += name
	}
	if opensBlock { // a group is a message too
		sum += name
	}
	return sum
}
