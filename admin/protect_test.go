package admin

import (
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
)

func TestWhichPostsArrive(t *testing.T) {
	t.Parallel()
	const on, off = true, false
	for _, c := range []struct {
		actions, loopback bool
		host, path        string
		want              int
	}{
		{on, on, "localhost:9644", "/console/produce", http.StatusOK},
		{off, on, "localhost:9644", "/console/produce", http.StatusMethodNotAllowed},
		{on, on, "localhost", "/plugin", http.StatusMethodNotAllowed},
		{on, on, "localhost", "/console/plugin", http.StatusMethodNotAllowed},
		{on, on, "localhost", "/posted", http.StatusMethodNotAllowed},
		{on, on, "other.example", "/console/produce", http.StatusMisdirectedRequest},
		{on, on, "console.example", "/console/produce", http.StatusOK}, // through a proxy
		{on, on, "console.example.other.example", "/console/produce", http.StatusMisdirectedRequest},
		{on, on, "192.0.2.1:9644", "/console/produce", http.StatusMisdirectedRequest},
		{on, off, "Console.example:9644", "/console/produce", http.StatusOK},
		{on, off, "192.0.2.1:9644", "/console/produce", http.StatusOK},
		{on, off, "console.example.other.example", "/console/produce", http.StatusMisdirectedRequest},
		{on, off, "", "/console/produce", http.StatusMisdirectedRequest},
	} {
		l := New(Config{Listen: ":9644", Actions: c.actions, ActionHosts: "first.example, console.example"}, zap.NewNop())
		var routes []Route
		for _, pattern := range []string{actionsPattern, "/plugin", "POST /console/plugin", "POST /posted"} {
			routes = append(routes, Route{Pattern: pattern, Always: true, Handler: http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})})
		}
		require.NoError(t, l.Mount(routes))
		r, w := httptest.NewRequest(http.MethodPost, c.path, nil), httptest.NewRecorder()
		r.Host = c.host
		l.protect(l.mux, c.loopback).ServeHTTP(w, r)
		require.Equal(t, c.want, w.Code, "%+v", c)
	}
	require.ErrorContains(t, Config{ActionHosts: "https://console.example"}.Validate(), "admin.action_hosts: ")
}
