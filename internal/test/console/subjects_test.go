package console

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

// runWithVersions starts a gateway whose own registry has three versions of orders-value. The topic has a
// record of the first version, whose schema the subject "archive" has too.
func runWithVersions(t *testing.T, opts ...gatewaytest.Option) (running, *sr.Client) {
	var url string
	g := run(t, append(opts, gatewaytest.Registry(&url))...)
	registry, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	require.NoError(t, err)
	register := func(subject, fields string) {
		text := `{"type":"record","name":"Order","namespace":"shop","fields":[` + fields + `]}`
		_, err := registry.CreateSchema(t.Context(), subject, sr.Schema{Schema: text})
		require.NoError(t, err)
	}
	const id, status = `{"name":"id","type":"long"},`, `{"name":"status","type":"string","default":"placed"},`
	register("archive", id+`{"name":"total","type":"int"}`)
	register("orders-value", id+`{"name":"total","type":"int"}`)
	register("orders-value", id+status+`{"name":"total","type":"int"}`)
	register("orders-value", id+status+`{"name":"total","type":"long"},{"name":"currency","type":"string","default":"EUR"}`)
	g.create(t, "orders", 1, kgo.StringRecord("\x00\x00\x00\x00\x01\x02\x04"))
	return g, registry
}

// changes returns the removed and the added lines of a subject's page.
func changes(page string) (removed, added string) {
	return strings.Join(matches(`<del> *([^<]*)`, page), " "), strings.Join(matches(`<ins> *([^<]*)`, page), " ")
}

func TestChangesBetweenVersions(t *testing.T) {
	t.Parallel()
	g, registry := runWithVersions(t)
	latest := g.page(t, "subject?name=orders-value")
	require.Contains(t, latest, "Changes from version 2 to 3")
	removed, added := changes(latest)
	require.Equal(t, `"type": "int"`, removed)
	require.Equal(t, `"type": "long" }, { "name": "currency", "type": "string", "default": "EUR"`, added)

	removed, added = changes(g.page(t, "subject?name=orders-value&version=1&compare=2"))
	require.Contains(t, removed, `"name": "status"`)
	require.Empty(t, added)
	require.NotContains(t, g.page(t, "subject?name=orders-value&version=1"), "Changes from")
	status, _ := request(t, g.url+"/console/subject?name=orders-value&compare=9", "")
	require.Equal(t, http.StatusNotFound, status)

	for version := 1; version <= 2; version++ {
		_, err := registry.CreateSchema(t.Context(), "batch", sr.Schema{
			Schema: `{"type":"array","items":"shop.Order"}`, References: []sr.SchemaReference{{Name: "shop.Order", Subject: "orders-value", Version: version}},
		})
		require.NoError(t, err)
	}
	_, added = changes(g.page(t, "subject?name=batch"))
	require.Equal(t, `reference "shop.Order": "orders-value", version 2`, added)
}

func TestLayoutIsNoChange(t *testing.T) {
	t.Parallel()
	registry, schemas := withOrderSchema(t)
	registry.SeedSchema("avro", 1, 2, sr.Schema{Schema: `{"type":"enum","name":"E","symbols":["B"]}`})
	registry.SeedSchema("avro", 2, 3, sr.Schema{Schema: `{"symbols": ["A", "B"], "name": "E", "type": "enum"}`})
	registry.SeedSchema("proto", 1, 4, sr.Schema{Type: sr.TypeProtobuf, Schema: "enum E {\n\tA = 0; // why\n}"})
	registry.SeedSchema("proto", 2, 5, sr.Schema{Type: sr.TypeProtobuf, Schema: "enum E{A=0;B=1;}"})
	g := run(t, schemas)
	for subject, want := range map[string]string{"avro": `"A",`, "proto": "B = 1;"} {
		removed, added := changes(g.page(t, "subject?name="+subject))
		require.Empty(t, removed)
		require.Equal(t, want, added)
	}
}

func TestChangesAreTextOfLimitedSize(t *testing.T) {
	t.Parallel()
	registry, schemas := withOrderSchema(t)
	for version := 1; version <= 2; version++ {
		text := strings.Repeat(fmt.Sprintf("'%s \u202e' = %d;\n", script, version), 8000)
		registry.SeedSchema("long", version, 1+version, sr.Schema{Type: sr.TypeProtobuf, Schema: text})
	}
	page := run(t, schemas).page(t, "subject?name=long")
	require.Contains(t, page, "8,000 lines added, 8,000 removed. Only the first changes are shown.")
	require.NotContains(t, page, "<script>window")
	require.NotContains(t, page, "\u202e")
	require.Less(t, len(page), 1<<20)
}

func TestASubjectItsTopicAndItsRecordsAreLinked(t *testing.T) {
	t.Parallel()
	g, _ := runWithVersions(t)
	const topic = "<bdi>orders</bdi>"
	subject := g.page(t, linkTo(t, g.decoded(t, "topic?name=orders"), "<bdi>orders-value</bdi>"))
	require.Equal(t, "topic?name=orders", linkTo(t, subject, topic))
	require.Equal(t, "topic?name=orders", linkTo(t, g.page(t, "subjects"), topic))
	records := g.decoded(t, linkTo(t, subject, "its records"))
	schema := g.page(t, linkTo(t, records, "<bdi>Avro shop.Order, schema 1</bdi>"))
	require.Contains(t, words(schema), "orders-value Topic orders ( its records ) Version 1 ID 1")

	require.Contains(t, words(g.page(t, "subject?name=copies-value&id=1")), "Version 1 ID 1", "another subject has the schema")
	require.NotContains(t, g.page(t, "subject?name=archive"), "its records")
	status, _ := request(t, g.url+"/console/subject?name=orders-value&id=99", "")
	require.Equal(t, http.StatusNotFound, status)
}

func TestLinksOfSubjectsNeedPermissions(t *testing.T) {
	t.Parallel()
	_, schemas := withOrderSchema(t)
	g := runWithLogin(t, schemas)
	g.create(t, "orders", 1, kgo.StringRecord("\x00\x00\x00\x00\x01\x02"))
	g.allow(t, "alice", kadm.NewACLs().Topics("orders"), kadm.OpRead)
	for _, path := range []string{"topic", "messages"} {
		require.NotContains(t, g.as(t, "alice", "/console/"+path+"?name=orders", http.StatusOK), "orders-value")
	}
	g.allow(t, "bob", kadm.NewACLs().Topics("_schemas"), kadm.OpRead)
	const subject = "/console/subject?name=orders-value"
	require.NotContains(t, g.as(t, "bob", subject, http.StatusOK), "topic?name=orders")
	g.allow(t, "bob", kadm.NewACLs().Topics("orders"), kadm.OpDescribe)
	page := g.as(t, "bob", subject, http.StatusOK)
	require.Contains(t, page, "topic?name=orders")
	require.NotContains(t, page, "its records")
}

func TestATopicSaysThatItsSchemasAreUnknown(t *testing.T) {
	t.Parallel()
	registry, schemas := withOrderSchema(t)
	g := run(t, schemas)
	g.create(t, "orders", 1)
	registry.Intercept(func(w http.ResponseWriter, _ *http.Request) bool {
		w.WriteHeader(http.StatusBadGateway)
		return true
	})
	require.Contains(t, words(g.page(t, "topic?name=orders")), "Schemas unknown")
}
