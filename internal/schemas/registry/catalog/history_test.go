package catalog

import (
	"cmp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
)

const (
	oldMoney    = `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"}]}`
	newMoney    = `{"type":"record","name":"Money","fields":[{"name":"cents","type":"long"},{"name":"tax","type":"int","default":0}]}`
	brokenMoney = `{"type":"record","name":"Money","fields":[{"name":"cents","type":"string"}]}`
)

// withSharedType returns a catalog in which each version of Buyer refers to that version of Money.
func withSharedType(t *testing.T) subjects {
	c := subjects{New(), t}
	for i, money := range []string{oldMoney, newMoney, brokenMoney, strings.Replace(oldMoney, `"long"`, `"long","doc":"d"`, 1)} {
		c.inherit("Money", Schema{Text: money})
		c.inherit("Buyer", avroRecord("Buyer", `{"name":"credit","type":"Money"}`, to("Money", i+1)))
	}
	return c
}

func orderWith(references ...sr.SchemaReference) Schema {
	return avroRecord("Order", `{"name":"buyer","type":"Buyer"},{"name":"total","type":"Money"}`, references...)
}

// orderClass is the schema of a generated class, which includes its references.
func orderClass(money string) Schema {
	buyer := avroRecord("Buyer", `{"name":"credit","type":`+money+`}`)
	return avroRecord("Order", `{"name":"buyer","type":`+buyer.Text+`},{"name":"total","type":"Money"}`)
}

func TestLookupUsesJavasReading(t *testing.T) {
	c := withSharedType(t)
	plain := c.register("s", orderWith(to("Buyer", 1), to("Money", 1)))
	ambiguous := c.register("s", orderWith(to("Buyer", 1), to("Money", 2)))
	_, err := c.Lookup(t.Context(), "s", orderClass(newMoney), false)
	require.ErrorContains(t, err, "Schema not found", "Java would read its records with the old Money")
	require.Equal(t, plain, c.lookup("s", orderClass(oldMoney)), "Python would misread the other ID")

	require.Equal(t, ambiguous, c.register("only", orderWith(to("Buyer", 1), to("Money", 2))))
	require.Equal(t, ambiguous, c.lookup("only", orderClass(oldMoney)))

	repaired := c.register("s", orderWith(to("Buyer", 2), to("Money", 2)))
	require.Equal(t, repaired, c.lookup("s", orderClass(newMoney)))
}

func TestOrderOfReferencesCountsOnlyIfItChangesAnEncoding(t *testing.T) {
	c := withSharedType(t)
	for money, differ := range map[int]bool{1: false, 4: false, 2: true} {
		subject, buyerFirst, moneyFirst := strings.Repeat("s", money), orderWith(to("Buyer", 1), to("Money", money)), orderWith(to("Money", money), to("Buyer", 1))
		first := c.register(subject, buyerFirst)
		_, err := c.Lookup(t.Context(), subject, moneyFirst, false)
		require.Equal(t, differ, err != nil)
		second := c.register(subject, moneyFirst)
		require.Equal(t, differ, first != second)
		require.Equal(t, first, c.lookup(subject, buyerFirst))
		require.Equal(t, second, c.lookup(subject, moneyFirst))
		require.Equal(t, first, c.register(subject, buyerFirst))
		require.Equal(t, second, c.register(subject+"-other", moneyFirst))
		require.Equal(t, differ, c.Warning(moneyFirst) != "")
	}

	// The order counts further down too.
	bill := func(order int) Schema {
		return avroRecord("Bill", `{"name":"order","type":"Order"}`, sr.SchemaReference{Name: "Order", Subject: "ss", Version: order})
	}
	c.register("bill", bill(1))
	_, err := c.Lookup(t.Context(), "bill", bill(2), false)
	require.ErrorContains(t, err, "Schema not found")
}

func TestCompatibilityHoldsForBothReadings(t *testing.T) {
	c := withSharedType(t)
	c.register("s", orderWith(to("Buyer", 1), to("Money", 1)))
	c.refuses("s", orderWith(to("Buyer", 1), to("Money", 3)), "type long, with the versions of the most direct references")
	c.refuses("s", orderWith(to("Buyer", 3), to("Money", 1)), "type long, with the versions of referenced types that Java uses")

	c.inherit("old", orderWith(to("Buyer", 1), to("Money", 3)))
	c.refuses("old", orderWith(to("Buyer", 1), to("Money", 1)), "incompatible")
	c.refuses("old", orderWith(to("Buyer", 3), to("Money", 3)), "incompatible")
	c.register("old", orderWith(to("Buyer", 2), to("Money", 3)))
}

func TestDeletedSchemaCanBeImportedFromItsFile(t *testing.T) {
	const plain = "syntax = \"proto3\";\n\n// A comment.\nmessage Parcel {\n    string label = 1;\n    map<string, Parcel> parts = 2;\n}\n"
	const withOptions = `syntax = "proto3"; import "google/protobuf/descriptor.proto"; message Rule { int32 most = 1; string name = 2; }
		extend google.protobuf.FieldOptions { Rule rule = 5000; } message Parcel { string label = 1 [(rule).most = 3, (rule).name = "n"]; }`
	for name, test := range map[string]struct {
		format     sr.SchemaType
		file, sent string
	}{
		"Avro":           {format: sr.TypeAvro, file: "{\n  \"type\": \"enum\", \"name\": \"E\",\n  \"symbols\": [\"label\"]\n}\n"},
		"JSON":           {format: sr.TypeJSON, file: "{\n  \"required\": [\"label\"]\n}\n"},
		"line ends":      {format: sr.TypeProtobuf, file: strings.ReplaceAll(plain, "\n", "\r")},
		"descriptor":     {sr.TypeProtobuf, plain, compiled(t, plain)},
		"custom options": {sr.TypeProtobuf, withOptions, compiled(t, withOptions)},
	} {
		t.Run(name, func(t *testing.T) {
			c := subjects{New(), t}
			id := c.register("s", Schema{Type: test.format, Text: cmp.Or(test.sent, test.file)})
			stored := First(c.WithID(id))
			for _, permanent := range []bool{false, true} {
				_, records, err := c.DeleteSubject("s", permanent)
				require.NoError(t, err)
				for _, r := range records {
					c.Apply(0, r)
				}
			}
			restore := func(text string) (*Version, error) {
				v, _, err := c.Register(t.Context(), "s", Registration{Schema: Schema{Type: test.format, Text: text}, ID: id, Import: true})
				return v, err
			}
			_, err := restore(strings.Replace(test.file, "label", "other", 1))
			require.ErrorContains(t, err, "that were stored, from a backup or a replica")
			for _, text := range []string{test.file, stored.Text} {
				v, err := restore(text)
				require.NoError(t, err)
				require.Equal(t, stored.Text, v.Text)
				require.Equal(t, stored.GUID, v.GUID)
			}
		})
	}
}

func TestStoredSchemaWithADanglingReferenceUnderAURN(t *testing.T) {
	c := subjects{New(), t}
	s := Schema{Type: sr.TypeJSON, Text: `{"$id":"urn:shop:order","items":{"$ref":"money.json"}}`}
	c.refuses("s", s, "no such reference")
	id := c.inherit("s", s)
	require.Equal(t, id, c.lookup("s", s))
	require.Equal(t, id, c.register("s", s))
	unparsed, err := c.Unparsed(t.Context())
	require.NoError(t, err)
	require.Len(t, unparsed, 1, "doctor names it")
}
