package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"pgregory.net/rapid"
)

// A printer writes the schema with the fields added1 to added<fields>, in one of several spellings
// that have the same meaning.
type printer func(t *rapid.T, fields int) Schema

func oneOf(t *rapid.T, spellings ...string) string {
	return rapid.SampledFrom(spellings).Draw(t, "spelling")
}

func printAvro(t *rapid.T, fields int) Schema {
	list := `{"name":"ship","type":{"type":"record",` + oneOf(t, `"name":"Address"`, `"name":"Address","namespace":"shop"`, `"name":"shop.Address"`) + `,"fields":[]}}`
	list += `,{"name":"bill","type":` + oneOf(t, `"Address"`, `"shop.Address"`) + oneOf(t, ``, `,"order":"ascending"`) + `}`
	for i := range fields {
		list += fmt.Sprintf(`,{"name":"added%d","type":%s}`, i+1, oneOf(t, `"double","default":0`, `{"type":"double"},"default":0.0`))
	}
	return Schema{Text: `{"type":"record",` + oneOf(t, `"name":"shop.Order"`, `"name":"Order","namespace":"shop"`) + `,"fields":[` + list + `]}`}
}

func printJSON(t *rapid.T, fields int) Schema {
	properties := `"id":{"type":"number","maximum":` + oneOf(t, `1000`, `1e3`, `1000.0`) + `}`
	for i := range fields {
		properties += fmt.Sprintf(`,"added%d":{"type":"number","minimum":%s}`, i+1, oneOf(t, `1`, `1.0`))
	}
	return Schema{Type: sr.TypeJSON, Text: `{"type":"object","additionalProperties":false,"properties":{` + properties + `}}`}
}

// printProtobuf returns a printer of both source code and descriptors.
func printProtobuf(outer *testing.T) printer {
	return func(t *rapid.T, fields int) Schema {
		list := []string{oneOf(t, `Address`, `shop.Address`, `.shop.Address`) + ` ship = 1;`, `int64 id = 2;`}
		for i := range fields {
			list = append(list, fmt.Sprintf(`string added%d = %d;`, i+1, i+3))
		}
		if rapid.Bool().Draw(t, "reversed") {
			slices.Reverse(list)
		}
		s := protoFile(`package shop; message Order { ` + strings.Join(list, " ") + ` } message Address {}`)
		if rapid.Bool().Draw(t, "descriptor") {
			s.Text = compiled(outer, s.Text)
		}
		return s
	}
}

// Each application of a fleet has some version of a subject's schema, in its library's spelling.
func TestNoSpellingMovesASubjectBackwards(t *testing.T) {
	for format, spell := range map[string]printer{"Avro": printAvro, "JSON": printJSON, "Protobuf": printProtobuf(t)} {
		t.Run(format, func(t *testing.T) {
			rapid.Check(t, func(rt *rapid.T) {
				c, newest := subjects{New(), t}, rapid.IntRange(1, 3).Draw(rt, "newest")
				level := rapid.SampledFrom([]string{"NONE", "BACKWARD"}).Draw(rt, "level")
				c.Apply(0, Record{[]byte(`{"keytype":"CONFIG"}`), []byte(`{"compatibilityLevel":"` + level + `"}`)})
				fieldsOf := func(id int) int { return strings.Count(First(c.WithID(id)).Text, "added") }
				migrated := rapid.Bool().Draw(rt, "migrated")
				for fields := range newest + 1 {
					if s := spell(rt, fields); migrated && s.Type != sr.TypeProtobuf { // no registry stores a descriptor
						c.inherit("s", s)
					} else {
						c.register("s", s)
					}
				}

				var fleet []Schema
				spellingsOfNewest := map[string]bool{}
				for range 6 {
					fields := rapid.IntRange(0, newest).Draw(rt, "fields")
					s := spell(rt, fields)
					fleet = append(fleet, s)
					if fields == newest {
						spellingsOfNewest[s.Text] = true
					}
					require.Equal(rt, fields, fieldsOf(c.register("s", s)), "an application gets an ID of its own schema")
					latest, err := c.Version("s", Latest, false)
					require.NoError(rt, err)
					require.Equal(rt, newest, fieldsOf(latest.ID), "the latest version has every field")
					require.LessOrEqual(rt, c.Len(), newest+1+len(spellingsOfNewest), "only the newest schema can add a version")
				}
				versions := c.Len()
				for _, s := range fleet {
					c.register("s", s)
				}
				require.Equal(rt, versions, c.Len(), "a restart adds no version")
			})
		})
	}
}

var (
	order         = avroRecord("Order", `{"name":"id","type":"long"}`)
	orderSpelled  = avroRecord("Order", `{"name":"id","type":{"type":"long"}}`)
	orderExtended = avroRecord("Order", `{"name":"id","type":"long"},{"name":"coupon","type":"string","default":""}`)
)

func TestAnOldSpellingCanStillBeStored(t *testing.T) {
	c := subjects{New(), t}
	first := c.register("s", order)
	c.register("s", orderExtended)
	require.Equal(t, first, c.register("s", orderSpelled))
	require.Equal(t, 2, c.Len())

	own := c.register("other", orderSpelled)
	require.Equal(t, orderSpelled.Text, First(c.WithID(own)).Text, "a new subject keeps the spelling")

	imported, records, err := c.Register(t.Context(), "s", Registration{Schema: orderSpelled, Import: true, ID: 100, Version: 7})
	require.NoError(t, err)
	require.Len(t, records, 1)
	require.Equal(t, 100, imported.ID)

	_, records, err = c.DeleteVersion("s", 1, false)
	require.NoError(t, err)
	c.Apply(0, records[0])
	require.Equal(t, own, c.register("s", orderSpelled), "a soft deletion makes way for it")
}

// A look-up may prefer an older version, although the latest has the same meaning.
func TestLatestVersionCanBeCorrectedTwice(t *testing.T) {
	c := subjects{New(), t}
	first := c.register("s", order)
	c.register("s", orderSpelled)
	third := avroRecord("Order", `{"name":"id","type":"long","order":"ascending"}`)
	require.Equal(t, first, c.lookup("s", third))
	require.Equal(t, third.Text, First(c.WithID(c.register("s", third))).Text)
}

func TestOldGeneratedClassGetsItsVersion(t *testing.T) {
	c := subjects{New(), t}
	const name, added = `{"name":"name","type":"string"}`, `,{"name":"age","type":"int","default":0}`
	first := c.register("s", avroRecord("User", name))
	c.register("s", avroRecord("User", name+added))
	require.Equal(t, first, c.register("s", avroRecord("User", `{"name":"name","type":{"type":"string","avro.java.string":"String"}}`)))
}

// The text of the importing file is the same in both versions, and only its reference has moved.
func TestOldReferenceGetsItsVersion(t *testing.T) {
	c := subjects{New(), t}
	user := func(money int) Schema {
		return protoFile(`import "money"; message User { Money m = 1; }`, to("money", money))
	}
	c.register("money", protoFile(`message Money { int64 a = 1; int64 b = 2; }`))
	c.register("money", protoFile(`message Money { int64 b = 2; int64 a = 1; }`))
	c.register("money", protoFile(`message Money { int64 a = 1; int64 b = 2; string currency = 3; }`))
	first := c.register("user", user(1))
	c.register("user", user(3))
	require.Equal(t, first, c.register("user", user(2)))
}

// An old application repeats its registration at every start. Allocations stand for the parser's work.
func TestOldSpellingCostsLittleMoreThanALookup(t *testing.T) {
	c := subjects{New(), t}
	var fields string
	for i := range 50 {
		fields += fmt.Sprintf(`,{"name":"f%d","type":"long"}`, i)
	}
	c.register("s", avroRecord("Order", `{"name":"id","type":"long"}`+fields))
	c.register("s", avroRecord("Order", `{"name":"id","type":"long"}`))
	spelled := avroRecord("Order", `{"name":"id","type":{"type":"long"}}`+fields)
	lookup := testing.AllocsPerRun(5, func() { c.lookup("s", spelled) })
	registration := testing.AllocsPerRun(5, func() { c.register("s", spelled) })
	require.Equal(t, 2, c.Len())
	require.Less(t, registration, 1.5*lookup)
}

func TestInterruptedLookupAddsNoVersion(t *testing.T) {
	c := subjects{New(), t}
	c.inherit("s", order, orderExtended)
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	_, _, err := c.Register(ended, "s", Registration{Schema: orderSpelled})
	require.ErrorIs(t, err, context.Canceled)
}
