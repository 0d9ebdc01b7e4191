// Package config loads tagged structs from a YAML file, the environment and flags.
//
// A Tree lists the keys of the gateway's own struct and of the plugins' structs. Tree.Load
// sets them and returns a Report with the origin of each value and every problem. The
// package knows no particular key; the gateway's rules are in package app.
package config

import (
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/iggykafka/gateway/internal/util/parse"
)

// Kind says how the value of a key is written.
type Kind string

// The kinds of values.
const (
	Bool     Kind = "bool"
	Duration Kind = "duration"
	Int      Kind = "int"
	List     Kind = "list"
	Number   Kind = "number"
	Size     Kind = "size"
	Text     Kind = "text"
)

// Key is one setting: a field of a struct in a Tree.
type Key struct {
	Name    string // "listeners.external.listen"
	Pattern string // "listeners.NAME.listen"
	Help    string

	// These are the options of the field's tag.
	Size   bool // the integer counts bytes
	Secret bool // the value is never shown
	Path   bool // the text names a file; see parse.Path
	Zero   bool // the integer may be zero, although most of the gateway's may not

	// Joined is true for a text that holds comma-separated items. It accepts a YAML list too.
	Joined bool
	// Pairs is true for a list or a joined text whose items are name=value. It accepts a YAML mapping too.
	Pairs bool

	value reflect.Value
	store func() // writes a changed map entry back
}

// Kind returns the kind of the key's value, or "" if its Go type is not supported.
func (k Key) Kind() Kind {
	switch v := k.value; {
	case v.Type() == reflect.TypeFor[time.Duration]():
		return Duration
	case v.CanInt() && k.Size:
		return Size
	case v.CanInt():
		return Int
	case v.CanFloat():
		return Number
	case v.Kind() == reflect.Bool:
		return Bool
	case v.Kind() == reflect.String:
		return Text
	case v.Type() == reflect.TypeFor[[]string]():
		return List
	}
	return ""
}

// Int returns the value of an integer, a size or a duration, and the width of its type.
// The width is 0 for other kinds.
func (k Key) Int() (n int64, bits int) {
	if !k.value.CanInt() {
		return 0, 0
	}
	return k.value.Int(), k.value.Type().Bits()
}

// Strings returns the items of a list, or a text as the only item.
func (k Key) Strings() []string {
	if items, ok := k.value.Interface().([]string); ok {
		return items
	}
	return []string{k.value.String()}
}

// String formats the value so that Set reads it back. It does not hide secrets.
func (k Key) String() string {
	switch k.Kind() {
	case Duration, Size, Int:
		return k.FormatInt(k.value.Int())
	case List, Text:
		return strings.Join(k.Strings(), ",")
	}
	return fmt.Sprint(k.value)
}

// FormatInt formats n in the key's unit.
func (k Key) FormatInt(n int64) string {
	switch k.Kind() {
	case Duration:
		return parse.FormatDuration(time.Duration(n))
	case Size:
		return parse.FormatSize(n)
	}
	return strconv.FormatInt(n, 10)
}

// Set parses text and stores the value. The items of a list are separated by commas.
func (k Key) Set(text string) error {
	if k.Kind() == List {
		return k.SetStrings(strings.Split(text, ","))
	}
	value, err := k.parse(text)
	if err != nil {
		return err
	}
	if value.CanInt() && k.value.OverflowInt(value.Int()) {
		return fmt.Errorf("%q is out of range; the maximum is %d", text, int64(1)<<(k.value.Type().Bits()-1)-1)
	}
	k.value.Set(value.Convert(k.value.Type()))
	k.store()
	return nil
}

// SetStrings stores the items of a list, without the empty ones.
func (k Key) SetStrings(items []string) error {
	if k.Joined {
		return k.Set(strings.Join(items, ","))
	}
	if k.Kind() != List {
		return errors.New("takes one value, not a list")
	}
	var list []string
	for _, item := range items {
		if item = strings.TrimSpace(item); item != "" {
			list = append(list, item)
		}
	}
	k.value.Set(reflect.ValueOf(list))
	k.store()
	return nil
}

func (k Key) parse(text string) (reflect.Value, error) {
	switch k.Kind() {
	case Bool:
		return valueOf(parse.Bool(text))
	case Duration:
		return valueOf(parse.Duration(text))
	case Size:
		return valueOf(parse.Size(text))
	case Int:
		return valueOf(parse.Int(text, 64))
	case Number:
		return valueOf(parse.Float(text))
	}
	if k.Secret { // spaces may be part of a password
		return reflect.ValueOf(strings.TrimRight(text, "\r\n")), nil
	}
	return reflect.ValueOf(strings.TrimSpace(text)), nil
}

func valueOf[T any](value T, err error) (reflect.Value, error) { return reflect.ValueOf(value), err }
