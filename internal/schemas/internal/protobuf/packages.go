package protobuf

import (
	"bytes"
	"regexp"
	"strings"

	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/iggykafka/gateway/internal/schemas/internal/syntax"
)

// Confluent's parser accepts a package with a hyphen, or with a part that begins with a digit, and its
// converter for Kafka Connect writes such packages, as in my-db.public.orders. Go's libraries refuse them.
// So the names are escaped in the descriptors that those libraries get, and restored in all that leaves
// this package: names, texts, descriptors and errors. The escapes can be reversed, so my-db never equals
// my_db. No name affects the encoding.

// The escapes are identifiers that no schema has by chance.
const (
	escapeMark    = "_7qZx"
	escapedHyphen = escapeMark + "H"
	beforeDigit   = escapeMark + "D"
)

var (
	leadingDigit = regexp.MustCompile(`(^|\.)(\d)`)
	// qualifiedName matches a dotted name that ends in an identifier. That includes a few numbers, such as 1.e5, which
	// pointedNumber matches.
	qualifiedName = regexp.MustCompile(`^[\w.-]*[\w-]\.[A-Za-z_]\w*$`)
	pointedNumber = regexp.MustCompile(`^-?\d+\.([eE]\d+)?[fF]?$`)
	extensionKey  = regexp.MustCompile(`[{,]"\[[\w.]+\]":`)

	restorer = strings.NewReplacer(escapedHyphen, "-", beforeDigit, "")
)

// escape returns a package or a full name that the libraries accept. It does not change a valid one.
func escape(name string) string {
	if protoreflect.FullName(strings.TrimPrefix(name, ".")).IsValid() {
		return name
	}
	return leadingDigit.ReplaceAllString(strings.ReplaceAll(name, "-", escapedHyphen), "${1}"+beforeDigit+"$2")
}

// restore reverses escape for all names in a text.
func restore[Text ~string](text Text) string { return restorer.Replace(string(text)) }

// escapeSource escapes the package of source code, and the qualified names in it, which may be of
// imported packages.
func escapeSource(text string) string {
	var out strings.Builder
	l, previous, copied := syntax.Lexer{Rest: text}, "", 0
	for token := l.Next(); token != ""; token = l.Next() {
		isPackage := previous == "package" && token[0] != '"' && token[0] != '\''
		if isPackage || qualifiedName.MatchString(token) && !pointedNumber.MatchString(token) {
			end := len(text) - len(l.Rest)
			out.WriteString(text[copied : end-len(token)])
			out.WriteString(escape(token))
			copied = end
		}
		previous = token
	}
	out.WriteString(text[copied:])
	return out.String()
}

// nameFields are the fields of a descriptor that can contain a package.
var nameFields = map[protoreflect.FullName]bool{
	"google.protobuf.FileDescriptorProto.package":            true,
	"google.protobuf.FieldDescriptorProto.type_name":         true,
	"google.protobuf.FieldDescriptorProto.extendee":          true,
	"google.protobuf.MethodDescriptorProto.input_type":       true,
	"google.protobuf.MethodDescriptorProto.output_type":      true,
	"google.protobuf.UninterpretedOption.NamePart.name_part": true,
}

// rename applies escape or restore to a descriptor.
func rename(descriptor protoreflect.Message, change func(string) string) {
	for f, value := range descriptor.Range {
		switch {
		case nameFields[f.FullName()]:
			descriptor.Set(f, protoreflect.ValueOfString(change(value.String())))
		case f.Message() == nil || f.IsExtension():
		case f.IsList():
			for i := range value.List().Len() {
				rename(value.List().Get(i).Message(), change)
			}
		default:
			rename(value.Message(), change)
		}
	}
}

// restoreJSON restores the keys of extensions in a compact record. No other key has a package.
func restoreJSON(text []byte) []byte {
	if !bytes.Contains(text, []byte(escapeMark)) {
		return text
	}
	return extensionKey.ReplaceAllFunc(text, func(key []byte) []byte { return []byte(restore(string(key))) })
}

// restoreError restores the names in an error, which may be nil.
func restoreError(err *error) {
	if *err != nil && strings.Contains((*err).Error(), escapeMark) {
		*err = restoredError{*err}
	}
}

type restoredError struct{ cause error }

func (e restoredError) Error() string { return restore(e.cause.Error()) }

func (e restoredError) Unwrap() error { return e.cause }
