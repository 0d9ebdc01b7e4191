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

// protobufName ignores the names that a map's entry can have, since it may or may not be written
// out. It ignores case, because a group's field has the group's name in lower case.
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

// protobufOutline is descriptorOutline for the statements of a block, which has begun with a keyword.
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

func statementOutline(statement []string, within string, opensBlock bool) (sum uint64) {
	equals := slices.Index(statement, "=")
	if equals < 1 {
		if statement[0] == "package" || statement[0] == "message" {
			return protobufName(strings.Join(statement[1:], ""))
		}
		return 0
	}
	name := protobufName(statement[equals-1])
	if within != "" && !strings.HasPrefix(within, "extend") { // the type may follow without a space
		sum += name
	}
	if opensBlock { // a group is a message too
		sum += name
	}
	return sum
}
