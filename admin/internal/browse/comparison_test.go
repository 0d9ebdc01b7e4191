package browse

import (
	"encoding/json"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"
)

func TestComparison(t *testing.T) {
	const document = `{"skipped": {"user": {"id": 7}}, "user": {"id": 42, "Name": "Zo\u00eb", "code": "42", "vip": true, "team": null, "note": ""},
		"items": [{"sku": "A1"}, {"sku": "B2", "tags": ["red", ["nested"]]}], "k8s.pod": "a=b", "big": 9007199254740993, "price": 1.50, "zero": 0e99999999999}`
	for text, want := range map[string]bool{
		"user.id=42": true, " user.id = 42 ": true, "user.id=42.0": true, "user.id=4": false, "user.id=7": false, "id=42": false, "user=42": false,
		"use.r.id=42": false, "user.id.x=42": false, `user.id="42"`: false, `user.code="42"`: true, "user.code=42": true, "user.code=42.0": false,
		"USER.name=zoë": true, "user.vip=true": true, "user.vip=false": false, "user.team=null": true, `user.team="null"`: false,
		"user.missing=null": false, "user.note=": true, "user.team=": false,
		"items.sku=B2": true, "items.1.sku=B2": true, "items.0.sku=B2": false, "items.tags=red": true, "items.tags=nested": true,
		"k8s.pod=a=b": true, "big=9007199254740993": true, "big=9007199254740992": false, "price=1.5": true, "zero=0": true, "zero=x": false,
		"user.id==42": true, "user.id === 42": true, "user.id==4": false, "$.user.id=42": true, ".user.id == 42": true, "user.id:42": true,
		`"big": 9007199254740993,`: true, "user.code=='42'": true, "user.id=='42'": false, `$['user']["id"]=42`: true, `["k8s.pod"]=a=b`: true,
		"items[].sku=B2": true, ".items.[].sku=B2": true, "$.items[*].sku=B2": true, "items[1].sku=B2": true, "items[0].sku=B2": false,
		"items[1].tags[0]=red": true, "items[1].tags[1]=red": false, "value.user.id==42": true, "key.user.id==42": false,
		"$..id=7": true, "$..sku=B2": true, "$..user.id=42": true, "skipped..id=42": false, "$..id=8": false, "$user.id=42": false,
		`{ "big": 9007199254740993 }`: true, `{"big": 1}`: false, `{'k8s.pod': 'a=b'}`: true, "$.items[?(@.sku == 'B2')]": true,
		"$.items[?(@.sku == 'C3')]": false, "$[?(@.user.id==42)]": true, "select(.user.id == 42)": true, `.items[] | select(.sku == "B2")`: true,
	} {
		require.Equal(t, want, parseComparison(text).holdsIn(".value", []byte(document)), text)
	}
	for _, text := range []string{"", "user.id", "=42", "==42", "id!=42", "id >= 42", "id<42", "12:30", "id:", "{}", "{ }", "select(.id)"} {
		require.Nil(t, parseComparison(text), text)
	}
	for text, document := range map[string]string{
		"value == Plain": "plain", "value=1": `{"value":1}`, "dc:title=x": `{"dc:title":"x"}`, `"a": "b=c"`: `{"a":"b=c"}`,
		"$ref=a": `{"$ref":"a"}`, "$[1].id=2": `[{},{"id":2}]`, "$=7": "7", "q=select(.a)": `{"q":"select(.a)"}`, "$..a=1": `{"a":{"a":1}}`,
		strings.Repeat("..a", 30) + "=1": strings.Repeat(`{"a":`, 60) + "1" + strings.Repeat("}", 60),
	} {
		require.True(t, parseComparison(text).holdsIn(".value", []byte(document)), text)
	}
	for _, other := range []string{"", "a", `{"a":`, `{"b":[1,},"a":1}`, strings.Repeat("[", 1<<20)} {
		require.False(t, parseComparison("a=1").holdsIn(".value", []byte(other)))
	}
}

// Any bytes can be searched, and a string is found in a document that has it.
func FuzzComparison(f *testing.F) {
	f.Add("user.id=42", []byte(`{"user":[{"id":4.2e1}]}`))
	f.Add(`a="\"`, []byte(`{"a":{`))
	f.Add(`$..a[*]["b"] == 'c'`, []byte(`[{"a":[{"b":"c"}]}]`))
	f.Fuzz(func(t *testing.T, text string, document []byte) {
		if c := parseComparison(text); c != nil {
			c.holdsIn(".value", document)
		}
		if utf8.ValidString(text) {
			quoted, err := json.Marshal(text)
			require.NoError(t, err)
			require.True(t, parseComparison("a.b="+string(quoted)).holdsIn(".value", []byte(`{"a":{"b":`+string(quoted)+`}}`)))
		}
	})
}
