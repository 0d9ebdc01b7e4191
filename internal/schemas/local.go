package schemas

import (
	"bytes"
	"errors"
	"io"
	"net/http"
	"sync/atomic"
)

// Local is a registry in the same process, which needs neither an address nor credentials. Its zero
// value is one that has not started.
type Local struct{ handler atomic.Pointer[http.Handler] }

// Serve sets the registry's handler. nil stops the registry.
func (l *Local) Serve(h http.Handler) { l.handler.Store(&h) }

// RoundTrip implements http.RoundTripper.
func (l *Local) RoundTrip(req *http.Request) (*http.Response, error) {
	h := l.handler.Load()
	if h == nil || *h == nil {
		return nil, errors.New("the gateway is starting or stopping")
	}
	w := localResponse{Response: http.Response{StatusCode: http.StatusOK, Header: http.Header{}, Request: req}}
	(*h).ServeHTTP(&w, req.Clone(req.Context()))
	w.Body = io.NopCloser(&w.body)
	return &w.Response, nil
}

type localResponse struct {
	http.Response
	body bytes.Buffer
}

func (w *localResponse) Header() http.Header { return w.Response.Header }

func (w *localResponse) Write(p []byte) (int, error) { return w.body.Write(p) }

func (w *localResponse) WriteHeader(status int) { w.StatusCode = status }
