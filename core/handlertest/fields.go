package handlertest

import "reflect"

// field is a field of a request or a response, or of a structure in one.
type field struct {
	name  string
	value reflect.Value
}

// fieldsOf returns the exported fields of a structure. A plugin's own types may have others, which
// reflection cannot set. An unexported structure that is embedded stands for its exported fields.
func fieldsOf(v reflect.Value) (fields []field) {
	for f, value := range v.Fields() {
		switch {
		case f.IsExported():
			fields = append(fields, field{f.Name, value})
		case f.Anonymous && value.Kind() == reflect.Struct:
			fields = append(fields, fieldsOf(value)...)
		}
	}
	return fields
}
