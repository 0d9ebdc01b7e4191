package registry_test

import (
	"context"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
)

// must makes a request that has to succeed, and returns the response.
func (g *gateway) must(method, path, body string) string {
	g.t.Helper()
	status, response := request(g.http, method, g.url+path, body, nil)
	require.Equal(g.t, http.StatusOK, status, response)
	return strings.TrimSpace(response)
}

// behind returns the URL of a proxy for the registry. It forwards the requests for which respond returns 0.
func (g *gateway) behind(respond func(*http.Request) (status int, body string)) string {
	target, err := url.Parse(g.url)
	require.NoError(g.t, err)
	proxy := httputil.NewSingleHostReverseProxy(target)
	proxy.Transport = g.http.Transport
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, body := respond(r)
		if status == 0 {
			proxy.ServeHTTP(w, r)
			return
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}))
	g.t.Cleanup(server.Close)
	return server.URL
}

const (
	anInt = `{"schema":"\"int\""}`
	aLong = `{"schema":"\"long\""}`
)

func TestCopyTakesWhatItCanAndListsTheRest(t *testing.T) {
	source, target := start(t), start(t)
	source.must("POST", "/subjects/broken/versions", anInt)
	source.must("POST", "/subjects/referrer/versions", `{"schema":"\"int\"","references":[{"name":"b","subject":"broken","version":1}]}`)
	source.must("POST", "/subjects/ruled/versions", anInt)
	source.must("POST", "/subjects/lenient/import", `{"schema":"\"Unknown\"","id":9}`)
	source.must("PUT", "/config/planned", `{"compatibility":"NONE","normalize":true}`)
	source.must("PUT", "/config", `{"compatibility":"FULL"}`)
	source.must("PUT", "/mode/lenient", `{"mode":"READONLY"}`)
	source.must("PUT", "/mode/broken", `{"mode":"READONLY"}`)
	source.must("PUT", "/mode", `{"mode":"READONLY"}`)
	old := source.behind(func(r *http.Request) (int, string) {
		switch r.URL.Path {
		case "/subjects":
			return 200, `["broken","referrer","ruled","lenient","planned"]`
		case "/subjects/broken/versions/1":
			return 500, `{"error_code":50001,"message":"Damaged."}`
		case "/config/ruled":
			return 200, `{"defaultRuleSet":{"domainRules":[{}]}}`
		}
		return 0, ""
	})
	for range 2 {
		require.Equal(t, "copied 1 version note: the registry: mode is READONLY on the source and READWRITE on the target "+
			"note: the registry: the source cannot list its subjects in pages, so the copy may be incomplete; check that it has only 5, "+
			"and on Apicurio, that apicurio.ccompat.max-subjects exceeds the number of all artifacts "+
			"not copied: broken: mode is READONLY on the source and READWRITE on the target "+
			"not copied: broken: the source does not show version 1: Damaged. "+
			"not copied: referrer, version 1: it refers to version 1 of broken, which was not copied "+
			"not copied: ruled: it uses rule sets, which cannot be copied error: not everything was copied",
			target.run("schemas copy -b $ADDR --source "+old))
	}
	for _, path := range []string{"/schemas/ids/9", "/config", "/config/planned", "/mode/lenient"} {
		require.Equal(t, source.must("GET", path, ""), target.must("GET", path, ""))
	}
	require.Contains(t, target.must("POST", "/subjects/new/versions", anInt), `"id":1010`)
	require.Regexp(t, "^copied 4 versions .* not from this copy$", target.run("schemas copy -b $ADDR --source "+source.url))
}

func TestCopyDoesNotTrustTheTarget(t *testing.T) {
	source, target := start(t), start(t)
	source.must("POST", "/subjects/s/versions", anInt)
	source.must("PUT", "/config", `{"compatibility":"FULL"}`)
	forgetful := target.behind(func(r *http.Request) (int, string) {
		if r.Method != "GET" {
			return 200, "{}"
		}
		return 0, ""
	})
	require.Equal(t, "copied 0 versions not copied: the registry: compatibilityLevel is FULL on the source and BACKWARD on the target "+
		"not copied: s, version 1: the target has accepted it, but does not show it error: not everything was copied",
		target.run("schemas copy --source "+source.url+" --registry "+forgetful))
}

func TestFailedCopyLeavesTheMode(t *testing.T) {
	source, target := start(t), start(t)
	source.must("POST", "/subjects/s/versions", anInt)
	source.must("POST", "/subjects/s/versions", aLong)
	source.must("DELETE", "/subjects/s/versions/1", "")
	isImport := func(r *http.Request) bool { return r.Method == "POST" && strings.HasPrefix(r.URL.Path, "/subjects/s/") }

	var down atomic.Bool
	failing := target.behind(func(r *http.Request) (int, string) {
		if isImport(r) || down.Load() {
			down.Store(true)
			return http.StatusBadGateway, ""
		}
		return 0, ""
	})
	require.Contains(t, target.run("schemas copy --source "+source.url+" --registry "+failing), "error: the copy is incomplete")
	require.Contains(t, target.must("POST", "/subjects/own/versions", `{"schema":"\"null\""}`), `"id":1003`)

	// Other registries need the mode IMPORT.
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	other := target.behind(func(r *http.Request) (int, string) {
		switch {
		case strings.HasSuffix(r.URL.Path, "/import"):
			return http.StatusNotFound, ""
		case isImport(r) && ctx.Err() == nil:
			interrupt()
			return http.StatusBadGateway, ""
		}
		return 0, ""
	})
	target.must("PUT", "/mode", `{"mode":"READONLY"}`)
	line := "schemas copy --source " + source.url + " --registry " + other
	require.Error(t, cli.Run(ctx, strings.Fields(line), nil, io.Discard, io.Discard))
	require.Contains(t, target.must("GET", "/mode", ""), "READONLY")
	require.NotContains(t, target.run(line), "error")
	require.Contains(t, target.must("GET", "/mode", ""), "READONLY")
	require.Equal(t, "[2]", target.must("GET", "/subjects/s/versions", ""))
}

// After a failover, the target has given the numbers of lost versions to others.
func TestCopyBringsBackLostIDs(t *testing.T) {
	primary, promoted := start(t), start(t)
	primary.must("POST", "/subjects/base/versions", anInt)
	primary.must("POST", "/subjects/referrer/versions", `{"schema":"\"int\"","references":[{"name":"b","subject":"base","version":1}]}`)
	promoted.run("schemas skip-ids -b $ADDR")
	promoted.must("POST", "/subjects/base/versions", aLong)
	for range 2 {
		require.Contains(t, primary.run("schemas copy --source builtin -b $ADDR --registry "+promoted.url),
			"not copied: base, version 1: the target's versions differ, so the ID 1 is version 2 there; consumers can read")
		require.Equal(t, `"int"`, promoted.must("GET", "/schemas/ids/1/schema", ""))
		require.Contains(t, promoted.must("GET", "/schemas/ids/2", ""), `"subject":"base","version":2`)
		require.Equal(t, "[1]", promoted.must("GET", "/subjects/base/versions", ""))
	}
}

func TestFailedCommandsLeaveNoChange(t *testing.T) {
	g := start(t)
	g.save("order.avsc", order)
	g.must("POST", "/subjects/s/versions", anInt)
	for _, level := range []string{"", "FORWARD"} {
		if level != "" {
			g.must("PUT", "/config/s", `{"compatibility":"`+level+`"}`)
		}
		_, before := request(g.http, "GET", g.url+"/config/s", "", nil)
		require.Contains(t, g.run("schemas create s $DIR/order.avsc --compatibility full -b $ADDR"), "whose compatibility is FULL")
		_, after := request(g.http, "GET", g.url+"/config/s", "", nil)
		require.Equal(t, before, after)
	}

	g.must("POST", "/subjects/referrer/versions", `{"schema":"\"int\"","references":[{"name":"s","subject":"s","version":1}]}`)
	g.must("DELETE", "/subjects/referrer", "")
	require.Contains(t, g.run("schemas delete s --permanent -b $ADDR"), "the ID 2 refers to version 1")
	require.Equal(t, "[1]", g.must("GET", "/subjects/s/versions", ""))
	require.Equal(t, "referrer deleted s deleted", g.run("schemas delete referrer s --permanent -b $ADDR"))
}
