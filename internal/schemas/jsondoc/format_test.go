package jsondoc

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestFormatAloneRejectsNothing(t *testing.T) {
	const (
		local   = `"2026-05-01T12:00:00"`
		byForm  = `{"oneOf":[{"format":"date"},{"format":"date-time"}]}`
		twoKeys = `{"properties":{"day":` + byForm + `,"at":{"format":"date-time"},"id":{"type":"integer"}}}`
	)
	for _, c := range []struct {
		schema, doc string
		strict      bool   // whether Validate accepts it
		violation   string // of ValidateExceptFormats
	}{
		{schema: `{"format":"date-time"}`, doc: local},
		{schema: `{"format":"duration"}`, doc: `"01:30:00"`},
		{schema: `{"format":"regex"}`, doc: `"("`},
		{schema: `{"items":{"$ref":"#/$defs/t"},"$defs":{"t":{"format":"time"}}}`, doc: `["12:30:05","12:30:06"]`},
		{schema: `{"anyOf":[{"type":"null"},{"format":"date-time"}]}`, doc: local},
		{schema: `{"contains":{"type":"string","format":"date-time"}}`, doc: `[1,` + local + `]`},
		{schema: `{"propertyNames":{"format":"uuid"}}`, doc: `{"a":1}`},
		{schema: byForm, doc: `"2026-05-01"`, strict: true},
		{schema: byForm, doc: local},
		{schema: twoKeys, doc: `{"day":"2026-05-01","at":` + local + `}`},
		{schema: `{"not":{"format":"email"}}`, doc: `"a"`, strict: true},
		{schema: `{"if":{"format":"date"},"then":{"const":"2026-05-01"}}`, doc: `"a"`, strict: true},
		{schema: `{"anyOf":[{"format":"date","pattern":"\\b{g}"},{"format":"email"}]}`, doc: `"a@example.com"`, strict: true},

		{schema: `{"type":"string","format":"date-time"}`, doc: `7`, violation: "violates #/type"},
		{schema: `{"format":"date-time","maxLength":3}`, doc: local, violation: "violates #/maxLength"},
		{schema: `{"allOf":[{"format":"date"},{"maxLength":3}]}`, doc: local, violation: "violates #/allOf/1/maxLength"},
		{schema: `{"oneOf":[{"format":"date"},{"type":"string"}]}`, doc: `"2026-05-01"`, violation: "violates #/oneOf"},
		{schema: twoKeys, doc: `{"at":` + local + `,"id":"7"}`, violation: "violates #/properties/id/type"},
	} {
		s := compile(t, c.schema)
		doc, err := Parse([]byte(c.doc))
		require.NoError(t, err)
		violation := ""
		if err := s.ValidateExceptFormats(t.Context(), doc); err != nil {
			violation = Describe(err).(*Error).WithoutValue
		}
		require.Equal(t, c.violation, violation, "%+v", c)
		require.Equal(t, c.strict, s.Validate(t.Context(), doc) == nil, "%+v", c)
	}
}
