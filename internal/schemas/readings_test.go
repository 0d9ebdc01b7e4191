package schemas

import (
	"errors"
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"
)

func avroRecord(name, fields string, references ...sr.SchemaReference) sr.Schema {
	return sr.Schema{Schema: `{"type":"record","name":"` + name + `","fields":[` + fields + `]}`, References: references}
}

func to(subject string, version int) sr.SchemaReference {
	return sr.SchemaReference{Name: subject, Subject: subject, Version: version}
}

const cents = `{"name":"cents","type":"long"}`

var sharedTypes = map[sr.SchemaReference]sr.Schema{
	to("Money", 1): avroRecord("Money", cents),
	to("Money", 2): avroRecord("Money", cents+`,{"name":"currency","type":["null","string"],"default":null}`),
	to("Money", 3): avroRecord("Money", `{"name":"cents","type":"long","doc":"d","default":0,"aliases":["c"]}`),
	to("Money", 4): avroRecord("Money", `{"name":"euros","type":"long"}`),
	to("Money", 5): avroRecord("Money", `{"name":"cents","type":"Undefined"}`),
	to("Buyer", 1): avroRecord("Buyer", `{"name":"credit","type":"Money"}`, to("Money", 1)),
	to("Buyer", 2): avroRecord("Buyer", `{"name":"credit","type":"Money"}`, to("Money", 2)),
	to("Buyer", 5): avroRecord("Buyer", `{"name":"credit","type":"Money"}`, to("Money", 5)),
	to("Buyer", 9): avroRecord("Buyer", `{"name":"credit","type":"Money"}`, to("Money", 9)),
	to("Shop", 1):  avroRecord("Shop", "", to("Buyer", 2)),
	to("Loop", 1):  avroRecord("Loop", "", to("Loop", 2)),
	to("Loop", 2):  avroRecord("Loop", "", to("Loop", 1)),
}

func resolveShared(ref sr.SchemaReference) (sr.Schema, error) {
	if s, ok := sharedTypes[ref]; ok {
		return s, nil
	}
	return sr.Schema{}, errors.New("no such version")
}

func orderWith(references ...sr.SchemaReference) sr.Schema {
	return avroRecord("Order", `{"name":"buyer","type":"Buyer"},{"name":"total","type":"Money"},{"name":"items","type":"int"}`, references...)
}

func TestReadings(t *testing.T) {
	const versions = "of Money, Java uses version %d of subject Money, Python uses version %d of subject Money, and the most direct reference is to version %d "
	for name, c := range map[string]struct {
		schema     sr.Schema
		used       int // the version of Money
		hasTwo     bool
		inWarnings string
	}{
		"one version":          {orderWith(to("Buyer", 1), to("Money", 1)), 1, false, ""},
		"Java differs":         {orderWith(to("Buyer", 1), to("Money", 2)), 1, true, fmt.Sprintf(versions, 1, 2, 2)},
		"Python differs":       {orderWith(to("Money", 2), to("Buyer", 1)), 2, false, fmt.Sprintf(versions, 2, 1, 2)},
		"one encoding":         {orderWith(to("Buyer", 1), to("Money", 3)), 3, false, ""},
		"another field":        {orderWith(to("Buyer", 1), to("Money", 4)), 1, true, fmt.Sprintf(versions, 1, 4, 4)},
		"Java's is invalid":    {orderWith(to("Buyer", 5), to("Money", 1)), 1, false, fmt.Sprintf(versions, 5, 1, 1)},
		"Java's is missing":    {orderWith(to("Buyer", 9), to("Money", 1)), 1, false, fmt.Sprintf(versions, 9, 1, 1)},
		"the nearest is wrong": {orderWith(to("Buyer", 1), to("Money", 5)), 1, true, fmt.Sprintf(versions, 1, 5, 5)},
		"a cycle":              {orderWith(to("Loop", 1), to("Buyer", 1)), 1, false, ""},
		"Python follows all":   {orderWith(to("Money", 1), to("Shop", 1), to("Buyer", 1)), 1, false, ""},
		"and in that order":    {orderWith(to("Money", 1), to("Buyer", 1), to("Shop", 1)), 1, false, fmt.Sprintf(versions, 1, 2, 1)},
	} {
		t.Run(name, func(t *testing.T) {
			readings, err := Resolver(resolveShared).Readings(c.schema)
			require.NoError(t, err)
			references, other := readings.References()
			require.Contains(t, references, Reference{Name: "Money", Text: sharedTypes[to("Money", c.used)].Schema})
			require.Equal(t, c.hasTwo, other != nil)
			require.Contains(t, readings.Warning(), c.inWarnings)
			require.Equal(t, c.inWarnings == "", readings.Warning() == "")
			_, err = readings.Parse()
			require.NoError(t, err)

			for _, format := range []sr.SchemaType{sr.TypeProtobuf, sr.TypeJSON} {
				c.schema.Type = format
				readings, _ = Resolver(resolveShared).Readings(c.schema)
				require.Nil(t, readings.java, "only Avro has several readings")
			}
		})
	}
}

func TestOutageDoesNotChooseAReading(t *testing.T) {
	_, err := Resolver(func(ref sr.SchemaReference) (sr.Schema, error) {
		if ref == to("Money", 1) {
			return sr.Schema{}, outage{errors.New("unreachable")}
		}
		return resolveShared(ref)
	}).Readings(orderWith(to("Buyer", 1), to("Money", 2)))
	require.ErrorContains(t, err, "unreachable")
}

func TestRecordsOfBothReadings(t *testing.T) {
	compile := func(money int) compiled {
		readings, err := Resolver(resolveShared).Readings(orderWith(to("Buyer", 1), to("Money", money)))
		require.NoError(t, err)
		c, err := compileReadings(readings)
		require.NoError(t, err)
		return c
	}
	const ofJava = `{"buyer":{"credit":{"cents":10}},"total":{"cents":50},"items":3}`
	for _, c := range []struct {
		money   int
		payload []byte
		want    string
		warning error
	}{
		{2, []byte{20, 100, 6}, ofJava, nil},
		{2, []byte{20, 0, 100, 0, 6}, `{"buyer":{"credit":{"cents":10,"currency":null}},"total":{"cents":50,"currency":null},"items":3}`, nil},
		{4, []byte{20, 100, 6}, ofJava, ErrAmbiguous},
		{5, []byte{20, 100, 6}, ofJava, nil},
	} {
		schema := compile(c.money)
		require.NoError(t, schema.Validate(t.Context(), c.payload))
		decoded, err := schema.Decode(c.payload)
		require.NoError(t, err)
		require.Equal(t, c.want, string(decoded.JSON))
		require.Equal(t, c.warning, decoded.Incomplete)

		require.Error(t, schema.Validate(t.Context(), []byte{20, 100}))
		_, err = schema.Decode([]byte{20, 100})
		require.Error(t, err)

		encode, err := schema.Encoder("")
		require.NoError(t, err)
		payload, err := encode(nil, []byte(ofJava))
		require.NoError(t, err)
		require.Equal(t, []byte{20, 100, 6}, payload)
	}
}
