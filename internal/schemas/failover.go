package schemas

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/sr"
)

const (
	// anyRegistry is the base URL of the client's requests, which failover replaces.
	anyRegistry = "http://registry.invalid"
	// hedgeAfter is how long a request waits for one server before it also asks the next.
	hedgeAfter = 500 * time.Millisecond
)

// failover is an http.RoundTripper for a registry with several servers. It tries them in turn, beginning with the one
// that last gave a final response. It moves on to the next server when one fails. For a GET or a POST, it also does so
// after hedgeAfter, and then takes whichever final response comes first.
type failover struct {
	transport http.RoundTripper
	urls      []*url.URL
	preferred atomic.Int64
}

// attempt is the result of a request to one server. Its response has been read completely.
type attempt struct {
	server int
	resp   *http.Response
	body   []byte
	err    error
}

// isTransient reports whether another server, or a later request, may respond differently.
func isTransient(status int) bool {
	return status >= http.StatusInternalServerError || status == http.StatusRequestTimeout || status == http.StatusTooManyRequests
}

// isFinal reports whether a response comes from a registry that has understood the request: it is a success, or an
// error with one of the registry's own codes, such as 40403. A server with a wrong URL or other credentials gives
// neither, and must not become the preferred one.
func (a attempt) isFinal() bool {
	if a.resp.StatusCode < http.StatusMultipleChoices {
		return true
	}
	var refused sr.ResponseError
	return a.resp.StatusCode != http.StatusUnauthorized && json.Unmarshal(a.body, &refused) == nil &&
		refused.ErrorCode != 0 && refused.ErrorCode != a.resp.StatusCode
}

// RoundTrip implements http.RoundTripper. If no server gives a final response, it prefers a response that is not
// transient, such as a plain 404 for an unknown route. Otherwise it returns the last failure.
func (f *failover) RoundTrip(req *http.Request) (*http.Response, error) {
	ctx, cancel := context.WithCancel(req.Context())
	defer cancel()
	results := make(chan attempt, len(f.urls))
	first := int(f.preferred.Load())
	mayHedge := req.Method == http.MethodGet || req.Method == http.MethodPost
	var started, failed int
	var fallback *http.Response
	for {
		var hedge <-chan time.Time
		if started < len(f.urls) {
			server := (first + started) % len(f.urls)
			go func() {
				resp, body, err := f.send(req.Clone(ctx), f.urls[server])
				results <- attempt{server, resp, body, err}
			}()
			started++
			if mayHedge {
				hedge = time.After(hedgeAfter)
			}
		}
		var a attempt
		select {
		case <-hedge:
			continue
		case a = <-results:
		}
		if a.err == nil && !isTransient(a.resp.StatusCode) {
			if a.isFinal() {
				f.preferred.Store(int64(a.server))
				return a.resp, nil
			}
			fallback = a.resp
		}
		failed++
		if failed < len(f.urls) {
			continue
		}
		if fallback != nil {
			return fallback, nil
		}
		return a.resp, a.err
	}
}

// send sends a request to the server at base. It reads the whole body, because a server can also hang in the middle of
// it.
func (f *failover) send(req *http.Request, base *url.URL) (resp *http.Response, body []byte, err error) {
	target := base.JoinPath(req.URL.EscapedPath()) // #nosec G125 -- the path is escaped, and Validator refuses record names of only dots
	if target, err = url.Parse(target.String() + "?" + req.URL.RawQuery); err != nil {
		return nil, nil, err
	}
	target.ForceQuery = false
	req.URL = target
	req.Host = ""
	if req.GetBody != nil {
		if req.Body, err = req.GetBody(); err != nil {
			return nil, nil, err
		}
	}
	if resp, err = f.transport.RoundTrip(req); err != nil {
		return nil, nil, err
	}
	defer resp.Body.Close()
	body, err = io.ReadAll(http.MaxBytesReader(nil, resp.Body, maxResponseBytes))
	if err != nil {
		return nil, nil, err
	}
	resp.Body = io.NopCloser(bytes.NewReader(body))
	return resp, body, nil
}
