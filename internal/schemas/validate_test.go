package schemas

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/internal/schemas/schemastest"
)

// confluent responds as a Confluent registry without GUIDs does. The subjects of a context begin
// with it, and each context has its own IDs. The schema with the ID 500 cannot be read.
type confluent struct {
	subjects map[string]sr.SubjectSchema
	aliases  map[string]string
}

func (c confluent) start(t *testing.T) string {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, code := c.respond(r)
		if code != 0 {
			status, _ := strconv.Atoi(fmt.Sprint(code)[:3])
			w.WriteHeader(status)
			body = sr.ResponseError{ErrorCode: code}
		}
		_ = json.NewEncoder(w).Encode(body)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

func (c confluent) respond(r *http.Request) (body any, errorCode int) {
	path, inURL := strings.Split(r.URL.Path, "/")[1:], ""
	if path[0] == "contexts" {
		path, inURL = path[2:], ":"+path[1]+":"
	}
	qualify := func(subject string) string {
		if strings.HasPrefix(subject, ":.") {
			return subject
		}
		return inURL + subject
	}
	switch {
	case path[0] == "config" && c.aliases[qualify(path[1])] != "":
		return map[string]string{"alias": c.aliases[qualify(path[1])]}, 0
	case path[0] == "config":
		return nil, 40408
	case path[0] == "subjects" && c.subjects[qualify(path[1])].ID != 0:
		return c.subjects[qualify(path[1])], 0
	case path[0] != "schemas" || path[1] != "ids":
		return nil, 404
	}
	id, err := strconv.ParseInt(path[2], 10, 32)
	if err != nil {
		return nil, 404
	}
	for subject, s := range c.subjects {
		if in, _ := splitContext(subject); in != qualify(r.FormValue("subject")) || s.ID != int(id) {
			continue
		}
		if len(path) > 3 {
			return []sr.SubjectVersion{{Subject: subject, Version: 1}}, 0
		}
		return s.Schema, 0
	}
	if id == 500 {
		return nil, 50001
	}
	return nil, 40403
}

func avroSchema(id int, text string, references ...sr.SchemaReference) sr.SubjectSchema {
	return sr.SubjectSchema{ID: id, Version: 1, Schema: sr.Schema{Schema: text, References: references}}
}

func validate(t *testing.T, r *Registry, from Origin, data, header []byte, strategies ...Strategy) error {
	if strategies == nil {
		strategies = []Strategy{TopicName}
	}
	check, err := r.Validator(t.Context(), from, strategies, data, header)
	if err != nil {
		return err
	}
	return check.Check(t.Context())
}

var guidHeader = []byte("\x010123456789abcdef")

func TestBadRecordsDoNotAffectOtherProducers(t *testing.T) {
	url := confluent{subjects: map[string]sr.SubjectSchema{"orders-value": avroSchema(1, `"long"`)}}.start(t)
	for name, c := range map[string]struct {
		data, header []byte
		want         string
		retriable    bool
	}{
		"impossible ID":       {data: []byte("\x00\x80\x80\x89\x7a"), want: "cannot exist"},
		"impossible ID aside": {data: []byte{2}, header: []byte("\x00\xff\xff\xff\xff"), want: "cannot exist"},
		"GUID":                {data: []byte{2}, header: guidHeader, want: "does not support GUIDs"},
		"unknown ID":          {data: framed(7, 2), want: "schema 7 is not a version of subject orders-value"},
		"unreadable schema":   {data: []byte("\x00\x00\x00\x01\xf4"), want: "500 Internal Server Error", retriable: true},
	} {
		r := open(t, Settings{URL: url})
		err := validate(t, r, Origin{"orders", Producer{Port: 1}}, c.data, c.header)
		require.ErrorContains(t, err, c.want, name)
		require.Equal(t, c.retriable, errors.Is(err, ErrUnavailable), name)
		require.NoError(t, validate(t, r, Origin{"orders", Producer{Port: 2}}, framed(1, 2), nil), name)
	}
	wrong := open(t, Settings{URL: url + "/wrong"})
	require.ErrorIs(t, validate(t, wrong, Origin{Topic: "orders"}, []byte{2}, guidHeader), ErrUnavailable, "a wrong URL says nothing about GUIDs")
}

func TestFloodsAndSlowLookupsDoNotAffectOtherProducers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const valid, slow = -1, -2
		c := newCache(func(ctx context.Context, id schemaID) (compiled, error) {
			switch id.number {
			case valid:
				return compiled{}, nil
			case slow:
				<-ctx.Done()
			}
			return compiled{}, errNotInSubject
		}, time.Second, maxCachedMembers)
		defer c.close()
		get := func(port, id int) error {
			_, err := c.get(t.Context(), Origin{"orders", Producer{Port: port}}, schemaID{number: id, subjects: "orders-value"})
			return err
		}
		require.ErrorContains(t, get(1, slow), "did not respond")
		for id := range lookupBurst {
			require.ErrorIs(t, get(2, id), errNotInSubject)
		}
		require.ErrorContains(t, get(2, lookupBurst), "too many unknown schemas")
		require.NoError(t, get(3, valid))
	})
}

func TestContextsAndAliases(t *testing.T) {
	const flag = `{"type":"fixed","name":"Flag","size":1}`
	url := confluent{
		subjects: map[string]sr.SubjectSchema{
			"orders-value": avroSchema(1, `"string"`), "refunds-value": avroSchema(2, `"long"`),
			":.sales:orders-value": avroSchema(1, `"Flag"`, sr.SchemaReference{Name: "Flag", Subject: "flag", Version: 1}), ":.sales:flag": avroSchema(2, flag),
		},
		aliases: map[string]string{"old-value": "orders-value", "sold-value": ":.sales:orders-value", ":.sales:old-value": "orders-value"},
	}.start(t)
	plain, sales := open(t, Settings{URL: url}), open(t, Settings{URL: url + "/contexts/.sales/"})
	text, fixed := framed(1, 2, 'a'), framed(1, 9)
	for _, c := range []struct {
		r         *Registry
		topic     string
		good, bad []byte
	}{{plain, "orders", text, fixed}, {plain, "old", text, fixed}, {plain, "sold", fixed, text}, {sales, "orders", fixed, text}, {sales, "old", fixed, text}} {
		require.NoError(t, validate(t, c.r, Origin{Topic: c.topic}, c.good, nil), c.topic)
		require.ErrorContains(t, validate(t, c.r, Origin{Topic: c.topic}, c.bad, nil), "Avro, schema 1: ", c.topic)
		require.ErrorContains(t, validate(t, c.r, Origin{Topic: c.topic}, framed(2, 2), nil), "is not a version of subject", c.topic)
	}
}

func TestRecordNameStrategies(t *testing.T) {
	server := schemastest.Connect(t)
	r, from := open(t, Settings{URL: server.URL}), Origin{Topic: server.Prefix + "orders"}
	proto := server.Register(t, "orders-shop.Second", sr.Schema{Type: sr.TypeProtobuf, Schema: `syntax = "proto3"; package shop; message First {} message Second {}`})
	for _, value := range [][]byte{
		server.Register(t, "orders-shop.Order", sr.Schema{Schema: `{"type":"record","name":"Order","namespace":"shop","fields":[]}`}),
		append(proto, 2, 2),
		append(server.Register(t, "orders-Refund", sr.Schema{Type: sr.TypeJSON, Schema: `{"title":"Refund"}`}), '1'),
	} {
		require.NoError(t, validate(t, r, from, value, nil, TopicName, TopicRecordName))
		require.ErrorContains(t, validate(t, r, from, value, nil, TopicName, RecordName), "is not a version of subject "+from.Topic+"-value or ")
		require.ErrorContains(t, validate(t, r, Origin{Topic: "other"}, value, nil, TopicRecordName), "is not a version of subject other-")
	}
	require.ErrorContains(t, validate(t, r, from, append(proto, 0), nil, TopicRecordName), "orders-shop.First")
	titled := server.Register(t, "Note", sr.Schema{Type: sr.TypeJSON, Schema: `{"title":"` + server.Prefix + `Note"}`})
	require.NoError(t, validate(t, r, from, append(titled, '1'), nil, RecordName))
	forged := server.Register(t, "forged", sr.Schema{Type: sr.TypeJSON, Schema: `{"title":"x\u0000` + server.Prefix + `forged"}`})
	require.ErrorContains(t, validate(t, r, from, append(forged, '1'), nil, TopicRecordName), "has no record name or title")
	untitled := server.Register(t, "untitled", sr.Schema{Type: sr.TypeJSON, Schema: `{}`})
	require.ErrorContains(t, validate(t, r, from, append(untitled, '1'), nil, RecordName), "has no record name or title")
	require.NotErrorIs(t, validate(t, r, from, []byte("\x00\x7f\x00\x00\x00"), nil, RecordName), ErrUnavailable)
}

type roundTripper func(*http.Request) (*http.Response, error)

func (f roundTripper) RoundTrip(req *http.Request) (*http.Response, error) { return f(req) }

func TestFailover(t *testing.T) {
	status := func(code int) roundTripper {
		return func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: code, Body: http.NoBody}, nil
		}
	}
	for name, first := range map[string]roundTripper{
		"302": status(302), "401": status(401), "403": status(403), "404": status(404),
		"408": status(408), "429": status(429), "500": status(500), "503": status(503),
		"refused": func(*http.Request) (*http.Response, error) { return nil, io.EOF },
		"cut off": func(*http.Request) (*http.Response, error) {
			return &http.Response{StatusCode: 200, Body: io.NopCloser(iotest.ErrReader(io.ErrUnexpectedEOF))}, nil
		},
		"hangs": func(req *http.Request) (*http.Response, error) {
			<-req.Context().Done()
			return nil, req.Context().Err()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var mu sync.Mutex
				var asked []string
				f := &failover{urls: []*url.URL{{Scheme: "http", Host: "a"}, {Scheme: "https", Host: "b", Path: "/base/"}}}
				f.transport = roundTripper(func(req *http.Request) (*http.Response, error) {
					body, _ := io.ReadAll(req.Body)
					mu.Lock()
					asked = append(asked, req.URL.String()+" "+string(body))
					mu.Unlock()
					if req.URL.Host == "a" {
						return first(req)
					}
					return &http.Response{StatusCode: 404, Body: io.NopCloser(strings.NewReader(`{"error_code":40401}`))}, nil
				})
				for range 2 {
					resp, err := (&http.Client{Transport: f}).Post(anyRegistry+"/subjects/a%2Fb?deleted=true", "", strings.NewReader("body"))
					require.NoError(t, err)
					require.Equal(t, 404, resp.StatusCode)
				}
				const rest = "/subjects/a%2Fb?deleted=true body"
				require.Equal(t, []string{"http://a" + rest, "https://b/base" + rest, "https://b/base" + rest}, asked)
			})
		})
	}
}

func TestDiagnose(t *testing.T) {
	url := confluent{}.start(t)
	warnings, err := Diagnose(t.Context(), Settings{URL: url + "/wrong," + url})
	require.NoError(t, err)
	require.Equal(t, []string{url + "/wrong: the schema registry responded with 404 Not Found; check its URL"}, warnings)
	_, err = Diagnose(t.Context(), Settings{URL: url + "/wrong"})
	require.EqualError(t, err, warnings[0])
}

func TestUnknownRouteIsNoMissingSubject(t *testing.T) {
	for url, want := range map[string]bool{schemastest.Registry(t).URL(): true, confluent{}.start(t): false} {
		missing, err := open(t, Settings{URL: url}).LacksSubject(t.Context(), "absent")
		require.NoError(t, err)
		require.Equal(t, want, missing)
	}
}

func TestFormatsOfGeneratedSchemasRejectNothing(t *testing.T) {
	fake := schemastest.Registry(t)
	r := open(t, Settings{URL: fake.URL()})
	for i, draft := range []string{``, `"$schema":"http://json-schema.org/draft-04/schema#",`} {
		fake.SeedSchema("times-value", i+1, 100+i, sr.Schema{Type: sr.TypeJSON, Schema: `{` + draft + `"type":"string","format":"date-time"}`})
		check := func(value string) error {
			return validate(t, r, Origin{Topic: "times"}, framed(uint32(100+i), []byte(value)...), nil, TopicName)
		}
		require.NoError(t, check(`"2026-05-01T12:00:00"`))
		require.ErrorContains(t, check(`7`), "want string")
	}
}
