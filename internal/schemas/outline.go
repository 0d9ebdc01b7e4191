package schemas

import (
	"cmp"
	"hash/maphash"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/sr"
	"google.golang.org/protobuf/types/descriptorpb"
)

// Outline is a hash of the names in a schema. Schemas that are alike have the same one, and others
// rarely do, so a registry indexes its schemas by it and parses only a few. It is valid in one process.
type Outline uint64

var outlineSeed = maphash.MakeSeed()

func hashed[T comparable](value T) Outline { return Outline(maphash.Comparable(outlineSeed, value)) }

// OutlineOf takes one quick pass over a text, which need not be valid.
func OutlineOf(format sr.SchemaType, text string) Outline {
	l := &lexer{text}
	switch format {
	case sr.TypeAvro:
		return avroOutline(l, l.next(), 0)
	case sr.TypeProtobuf:
		if file := decodeDescriptor(text); file != nil {
			return descriptorOutline(file)
		}
		l.rest = strings.TrimPrefix(text, "\ufeff")
		return protobufOutline(l, "", 0)
	}
	return jsonOutline(l, l.next(), 0)
}

// avroOutline covers the name of the first named type, and those of its fields.
func avroOutline(l *lexer, first string, depth int) (sum Outline) {
	if first != "{" && first != "[" || depth > maxSchemaDepth {
		l.skip(first)
		return 0
	}
	if first == "[" {
		// Only the first named branch counts. Libraries may print a later one inside it.
		l.items(func(first string) { sum = cmp.Or(sum, avroOutline(l, first, depth+1)) })
		return sum
	}
	var kind, name, namespace string
	inner := map[string]Outline{}
	l.members(func(key, first string) {
		switch key {
		case "type":
			kind = unquoted(first)
		case "name":
			name = unquoted(first)
		case "namespace":
			namespace = unquoted(first)
		}
		switch {
		case key == "type" || key == "items" || key == "values":
			inner[key] = avroOutline(l, first, depth+1)
		case key == "fields" && first == "[":
			inner[key] = avroFieldsOutline(l)
		default:
			l.skip(first)
		}
	})
	switch kind {
	case "record", "error":
		return hashed(fullName(name, namespace)) + inner["fields"]
	case "enum", "fixed":
		return hashed(fullName(name, namespace))
	case "array":
		return inner["items"]
	case "map":
		return inner["values"]
	}
	return inner["type"]
}

func avroFieldsOutline(l *lexer) (sum Outline) {
	l.items(func(first string) {
		if first != "{" {
			l.skip(first)
			return
		}
		var name string
		l.members(func(key, first string) {
			if key == "name" {
				name = unquoted(first)
			}
			l.skip(first)
		})
		sum += hashed(name)
	})
	return sum
}

// jsonOutline covers all keys and strings.
func jsonOutline(l *lexer, first string, depth int) (sum Outline) {
	switch {
	case depth > maxSchemaDepth:
		l.skip(first)
	case first == "[":
		l.items(func(first string) { sum += jsonOutline(l, first, depth+1) })
	case first == "{":
		members := map[string]Outline{} // the last of a repeated key counts
		l.members(func(key, first string) { members[key] = jsonOutline(l, first, depth+1) })
		for key, value := range members {
			sum += hashed(hashed(key) + value)
		}
	default:
		sum = hashed(unquoted(first))
	}
	return sum
}

// protobufName ignores the names that a map's entry can have, since it may or may not be written
// out. It ignores case, because a group's field has the group's name in lower case.
func protobufName(name string) Outline {
	name = strings.ToLower(name)
	if name == "" || name == "key" || name == "value" || strings.HasSuffix(name, "entry") {
		return 0
	}
	return hashed(name)
}

// descriptorOutline covers the package, and the names of messages, fields and the values of enums.
func descriptorOutline(file *descriptorpb.FileDescriptorProto) Outline {
	return protobufName(file.GetPackage()) + typesOutline(file.GetMessageType(), file.GetEnumType())
}

func typesOutline(messages []*descriptorpb.DescriptorProto, enums []*descriptorpb.EnumDescriptorProto) (sum Outline) {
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
func protobufOutline(l *lexer, keyword string, depth int) (sum Outline) {
	var statement []string
	for token := l.next(); token != "" && token != "}" && depth <= maxSchemaDepth; token = l.next() {
		option := len(statement) > 0 && statement[0] == "option"
		switch {
		case token == "[", token == "{" && option:
			l.skip(token)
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

func statementOutline(statement []string, within string, opensBlock bool) (sum Outline) {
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
