package command

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// translators make all flags accept the same syntax as configuration values, which package parse
// defines. Each one converts a value to the form that pflag expects, and is keyed by pflag's name
// for the type. On its own, pflag reads 010 as 8 and rejects 7d.
var translators = map[string]func(string) (string, error){
	"int": integer(strconv.IntSize), "int8": integer(8), "int16": integer(16), "int32": integer(32), "int64": integer(64),
	"intSlice": each(integer(strconv.IntSize)), "int32Slice": each(integer(32)), "int64Slice": each(integer(64)),
	"bool": format(parse.Bool), "duration": format(parse.Duration), "float64": format(parse.Float),
}

// format turns a parser into a translator, which prints the parsed value in Go's default format.
func format[T any](read func(string) (T, error)) func(string) (string, error) {
	return func(text string) (string, error) {
		value, err := read(text)
		return fmt.Sprint(value), err
	}
}

func integer(bits int) func(string) (string, error) {
	return format(func(text string) (int64, error) { return parse.Int(text, bits) })
}

// each applies a translator to every item of a comma-separated list.
func each(translate func(string) (string, error)) func(string) (string, error) {
	return func(text string) (_ string, err error) {
		items := strings.Split(text, ",")
		for i := 0; i < len(items) && err == nil; i++ {
			items[i], err = translate(items[i])
		}
		return strings.Join(items, ","), err
	}
}

// useSharedParser makes a flag of one of pflag's own types use package parse.
func useSharedParser(f *pflag.Flag) {
	translate := translators[f.Value.Type()]
	if translate == nil {
		return
	}
	f.Value = translated{f.Value, translate}
	if f.DefValue == "0s" || f.DefValue == "[]" { // pflag omits these defaults only for its own types
		f.DefValue = ""
	}
}

// translated is a flag value that translates its text before pflag parses it.
type translated struct {
	pflag.Value
	translate func(string) (string, error)
}

func (t translated) Set(text string) error {
	text, err := t.translate(text)
	if err != nil {
		return err
	}
	return t.Value.Set(text)
}

// Value returns a flag value that parses its text with read, and stores the result in target. kind
// is the type name that the help shows.
func Value[T any](target *T, kind string, read func(string) (T, error)) pflag.Value {
	return value[T]{target, kind, read}
}

// Enum returns a flag value that stores one of the choices in target.
func Enum(target *string, choices ...string) pflag.Value {
	return Value(target, "string", func(text string) (string, error) { return parse.Enum(text, choices...) })
}

type value[T any] struct {
	target *T
	kind   string
	read   func(string) (T, error)
}

func (v value[T]) Set(text string) (err error) {
	*v.target, err = v.read(text)
	return err
}

func (v value[T]) String() string { return fmt.Sprint(*v.target) }

func (v value[T]) Type() string { return v.kind }

// flagError rewrites pflag's error for an invalid value, which would quote the value twice.
func flagError(_ *cobra.Command, err error) error {
	invalid, ok := err.(*pflag.InvalidValueError)
	if !ok {
		return err
	}
	return fmt.Errorf("--%s: %w", invalid.GetFlag().Name, invalid.Unwrap())
}
