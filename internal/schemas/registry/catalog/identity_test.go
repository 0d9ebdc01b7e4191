package catalog

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// subjects is a catalog whose changes take effect at once.
type subjects struct {
	*Catalog
	t *testing.T
}

// inherit stores versions without any check, and returns the last ID.
func (c subjects) inherit(subject string, all ...Schema) int {
	for _, s := range all {
		c.Apply(0, (&Version{Subject: subject, Version: len(c.versionsOf(subject, true)) + 1, ID: c.HighestID() + 1, Schema: s}).record())
	}
	return c.HighestID()
}

func (c subjects) register(subject string, s Schema) int {
	c.t.Helper()
	v, records, err := c.Register(c.t.Context(), subject, Registration{Schema: s})
	require.NoError(c.t, err, s.Text)
	for _, r := range records {
		c.Apply(0, r)
	}
	return v.ID
}

func (c subjects) refuses(subject string, s Schema, reason string) {
	c.t.Helper()
	_, _, err := c.Register(c.t.Context(), subject, Registration{Schema: s})
	require.ErrorContains(c.t, err, reason, s.Text)
}

func (c subjects) lookup(subject string, s Schema) int {
	c.t.Helper()
	v, err := c.Lookup(c.t.Context(), subject, s, false)
	require.NoError(c.t, err, s.Text)
	return v.ID
}

func avroRecord(name, fields string, references ...sr.SchemaReference) Schema {
	return Schema{Text: `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`, References: references}
}

func protoFile(body string, references ...sr.SchemaReference) Schema {
	return Schema{Type: sr.TypeProtobuf, Text: `syntax = "proto3"; ` + body, References: references}
}

func to(subject string, version int) sr.SchemaReference {
	return sr.SchemaReference{Name: subject, Subject: subject, Version: version}
}

// Release 0.7.0 gave each of these spellings an ID of its own.
func TestClosestSpellingKeepsItsID(t *testing.T) {
	c := subjects{New(), t}
	c.inherit("s", avroRecord("R", `{"name":"a","type":"double","default":0.00}`), avroRecord("R", `{"name":"a","type":"double","default":0.0}`))
	c.inherit("p", protoFile(`message M { int32 a = 1; int32 b = 2; }`), protoFile(`message M { int32 b = 2; int32 a = 1; }`))
	for field, want := range map[string]int{
		`{"name":"a", "type":"double", "default":0.00}`: 1,
		`{"default":0.00,"name":"a","type":"double"}`:   1,
		`{"default":0.0,"name":"a","type":"double"}`:    2,
	} {
		require.Equal(t, want, c.lookup("s", avroRecord("R", field)), field)
		require.Equal(t, want, c.register(field, avroRecord("R", field)), "in another subject")
	}
	require.Equal(t, 2, c.lookup("s", avroRecord("R", `{"name":"a","type":"double","default":0}`)), "the newest with that meaning")
	require.Equal(t, 3, c.lookup("p", protoFile(`message M{int32 a=1;int32 b=2;}`)))
}

func TestUnparsedSchemaStaysUsable(t *testing.T) {
	for _, s := range []Schema{
		{Type: sr.TypeJSON, Text: `{"$ref":"address.json"}`},
		avroRecord("R", `{"name":"a","type":"Address"}`),
		protoFile(`enum E { A = 1; }`),
	} {
		c := subjects{New(), t}
		c.refuses("s", s, "Invalid schema")
		c.inherit("valid", Schema{Text: `"int"`})
		id := c.inherit("s", s)
		s.Text = strings.ReplaceAll(s.Text, "{", "{\n")
		require.Equal(t, id, c.lookup("s", s))
		require.Equal(t, id, c.register("s", s))
		conflicts, err := c.Check(t.Context(), "s", 0, s)
		require.NoError(t, err)
		require.Empty(t, conflicts)
		unparsed, err := c.Unparsed(t.Context())
		require.NoError(t, err)
		require.Len(t, unparsed, 1)
		require.Equal(t, "s", unparsed[0].Subject)

		require.Equal(t, id, c.register("retries", s))
		c.refuses("valid", s, "Invalid schema")
		c.refuses("s", Schema{Text: `"int"`}, "version 1 cannot be compared")
		if s.Type == sr.TypeProtobuf {
			s.Text, err = c.Serialized(s)
			require.NoError(t, err)
			require.Equal(t, id, c.lookup("s", s))
		}
		ended, cancel := context.WithCancel(t.Context())
		cancel()
		_, err = c.Unparsed(ended)
		require.ErrorIs(t, err, context.Canceled)
	}
}

// Karapace drops the reserved numbers of an enum. A file of one's own has not lost any.
func TestOnlyAForeignTextCanBeAReprint(t *testing.T) {
	stored := Schema{Type: sr.TypeProtobuf, Text: "syntax = \"proto3\";\n\nenum E {\n  A = 0;\n}\n"}
	file := protoFile(`enum E { A = 0; reserved 1; }`)
	c := subjects{New(), t}
	id := c.inherit("migrated", stored)
	require.Equal(t, id, c.lookup("migrated", file))
	require.NotEqual(t, id, c.register("migrated", file))

	records, err := c.SetMode("copied", importing, false)
	require.NoError(t, err)
	c.Apply(0, records[0])
	_, records, err = c.Register(t.Context(), "copied", Registration{Schema: stored, ID: id})
	require.NoError(t, err)
	c.Apply(0, records[0])
	require.Equal(t, id, c.lookup("copied", file))

	require.Equal(t, id, c.register("own", stored))
	_, err = c.Lookup(t.Context(), "own", file, false)
	require.ErrorContains(t, err, "Schema not found")
}

func TestInvalidAvroNames(t *testing.T) {
	c := subjects{New(), t}
	c.refuses("s", avroRecord("my-shop.Order", ""), `line 1: the name "my-shop"`)
	c.refuses("s", avroRecord("R", "\n"+`{"name":"1st","type":"int"}`), `line 2: the name "1st"`)
	c.refuses("s", Schema{Text: `{"type":"enum","name":"E","symbols":["a b"]}`}, `the name "a b"`)
	c.refuses("s", Schema{Text: `{"type":"enum","name":"E","namespace":"a-b","symbols":[]}`}, `the name "a-b"`)
	c.register("letters", avroRecord("Größe", ""))

	id := c.inherit("s", avroRecord("order-created", ""))
	require.Equal(t, id, c.register("other", avroRecord("order-created", " ")))
	require.Greater(t, c.register("s", avroRecord("order-created", `{"name":"a","type":"int","default":0}`)), id)
	c.refuses("s", avroRecord("order-created", `{"name":"a-b","type":"int","default":0}`), `the name "a-b"`)
}

func TestInvalidNamespaceInUseTakesNewSubjects(t *testing.T) {
	c := subjects{New(), t}
	c.register("notes", avroRecord("Note", `{"name":"a","type":"int","doc":"my-db"}`))
	c.refuses("users", avroRecord("my-db.users.Value", ""), `the name "my-db"`)
	id := c.inherit("orders", avroRecord("my-db.orders.Value", ""))
	require.Greater(t, c.register("users", avroRecord("my-db.users.Value", "")), id)
	c.refuses("bills", avroRecord("my-db.old-bills.Value", ""), `the name "old-bills"`)
}

func TestGeneratedClassFindsItsFile(t *testing.T) {
	c, money := subjects{New(), t}, avroRecord("Money", `{"name":"currency","type":"string"}`)
	c.register("Money", money)
	id := c.register("s", avroRecord("R", `{"name":"a","type":"Money"}`, to("Money", 1)))
	generated := avroRecord("R", `{"name":"a","type":`+money.Text+`}`)
	require.Equal(t, id, c.lookup("s", generated))
	generated.Text = strings.Replace(generated.Text, `"string"`, `{"type":"string","avro.java.string":"String"}`, 1)
	require.Equal(t, id, c.lookup("s", generated))
	require.NotEqual(t, id, c.register("s", generated))
}

func TestOwnReferencesCountInAnyOrder(t *testing.T) {
	for _, reversed := range []bool{false, true} {
		c := subjects{New(), t}
		both := func(references ...sr.SchemaReference) []sr.SchemaReference {
			if reversed {
				slices.Reverse(references)
			}
			return references
		}
		c.inherit("common", protoFile(`message Money { int64 a = 1; }`), protoFile(`message Money { int64 a = 1; } message Tax {}`),
			protoFile(`message Money { string a = 1; } message Tax {}`))
		c.register("user", protoFile(`import "common"; message User { Money m = 1; }`, to("common", 1)))
		const order = `import "user"; import "common"; message Order { Money m = 1; Tax t = 2; }`
		c.register("order", protoFile(order, both(to("user", 1), to("common", 2))...))
		c.refuses("order", protoFile(order, both(to("user", 1), to("common", 3))...), "incompatible")

		money := avroRecord("Money", `{"name":"a","type":"long"}`)
		c.inherit("Money", money, avroRecord("Money", `{"name":"a","type":"string"}`))
		c.register("Buyer", avroRecord("Buyer", `{"name":"m","type":`+money.Text+`}`))
		const fields = `{"name":"b","type":"Buyer"},{"name":"m","type":"Money"}`
		c.register("bill", avroRecord("Bill", fields, both(to("Buyer", 1), to("Money", 1))...))
		c.refuses("bill", avroRecord("Bill", fields, both(to("Buyer", 1), to("Money", 2))...), "incompatible")
	}
}

func TestStoredSchemaMayDependOnTheOrderOfReferences(t *testing.T) {
	c := subjects{New(), t}
	c.inherit("common", protoFile(`message Money {}`), protoFile(`message Tax {}`))
	c.register("user", protoFile(`import "common"; message User { Money m = 1; }`, to("common", 1)))
	order := protoFile(`import "user"; import "common"; message Order { User u = 1; }`, to("user", 1), to("common", 2))
	c.refuses("order", order, "Money")
	id := c.inherit("order", order)
	require.Greater(t, c.register("order", protoFile(`import "user"; message Order { User u = 1; }`, to("user", 1))), id)
}

func TestRegistrationParsesNoUnrelatedSchema(t *testing.T) {
	c := subjects{New(), t}
	table := func(n int) []Schema {
		return []Schema{
			avroRecord("Value", fmt.Sprintf(`{"name":"c%d","type":"string","default":"\u0000"}`, n)),
			protoFile(fmt.Sprintf(`message Value { string c%d = 1; }`, n)),
			{Type: sr.TypeJSON, Text: fmt.Sprintf(`{"type":"object","title":"\u00e9%d"}`, n)},
		}
	}
	c.inherit("stored", slices.Concat(table(1), table(2))...)
	for i, s := range append(table(3), Schema{Text: `"string"`}, Schema{Type: sr.TypeJSON, Text: `{"type":"object"}`}) {
		c.register(fmt.Sprint("new", i), s)
	}
	for v := range c.All("stored") {
		require.Nil(t, v.identity.Load(), v.Text)
	}
}
