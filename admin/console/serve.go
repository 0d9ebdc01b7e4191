package console

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net/http"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
)

// missing is an error that is shown as a 404 page.
type missing struct{ text string }

func (m *missing) Error() string { return m.text }

// builder loads the data for a view.
type builder func(context.Context, *http.Request) (any, error)

// semaphore limits how many pages are built and rendered at once. Nil means no limit.
type semaphore chan struct{}

func (s semaphore) acquire(ctx context.Context) error {
	select {
	case s <- struct{}{}:
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

func (s semaphore) release() { <-s }

// response is a rendered page or a file. Its status is 0 if the browser has disconnected.
type response struct {
	status int
	header http.Header
	body   []byte
}

// renderer turns the results of builders into responses.
type renderer struct {
	views       *views
	menu        actionMenu
	hasRegistry bool
}

// page serves a view. A page is either complete or an error page, because it is rendered before
// its first byte is sent. A slow browser does not hold a slot.
func (rn renderer) page(view string, slots semaphore, build builder) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch resp, err := rn.load(r, view, slots, build); {
		case err != nil:
			http.Error(w, "cannot render page: "+err.Error(), http.StatusInternalServerError)
		case resp.status != 0:
			maps.Copy(w.Header(), resp.header)
			w.Header().Set("Cache-Control", "no-store")
			w.WriteHeader(resp.status)
			_, _ = w.Write(resp.body) // #nosec G705 -- html/template escaped it, or it is an attachment
		}
	})
}

// load builds and renders a page. Both need a slot: rendering records with many escapes takes
// more time and memory than reading them.
func (rn renderer) load(r *http.Request, view string, slots semaphore, build builder) (response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	if slots != nil {
		if err := slots.acquire(ctx); err != nil {
			return rn.render(r, view, nil, err)
		}
		defer slots.release()
	}
	data, err := build(ctx, r)
	if ready, ok := data.(interface{ response() response }); ok && err == nil { // an attachment or a redirect
		return ready.response(), nil
	}
	return rn.render(r, view, data, err)
}

// render returns the page for the result of a builder.
func (rn renderer) render(r *http.Request, view string, data any, buildErr error) (response, error) {
	shown, status := view, http.StatusOK
	if off, ok := errors.AsType[*pageOff](buildErr); ok {
		shown, status, data = "off", http.StatusForbidden, offPage{off, view, r.URL.Query().Get("name"), viewer.From(r.Context()) != nil}
	} else if elsewhere, ok := errors.AsType[*elsewherePage](buildErr); ok {
		shown, data = "elsewhere", elsewhere
	} else if buildErr != nil {
		var f failure
		if f, status = explain(buildErr); status == 0 {
			return response{}, nil
		}
		f.Again = r.URL.RequestURI()
		shown, data = "failure", f
	} else if withStatus, ok := data.(interface{ status() int }); ok {
		status = withStatus.status()
	}
	var out bytes.Buffer
	topic := ""
	if view == "topic" || view == "messages" || view == "message" {
		topic = r.URL.Query().Get("name")
	}
	links := openableBy(r.Context(), topic)
	links.schemas = rn.hasRegistry && viewer.May(r.Context(), read, schemaTopic(""))
	links.actions = rn.menu.on()
	err := rn.views.render(&out, shown, view, viewer.From(r.Context()), links, data)
	return response{status, http.Header{"Content-Type": {"text/html; charset=utf-8"}}, out.Bytes()}, err
}

// failure is the data of an error page.
type failure struct {
	Title  string
	Text   string
	Detail string
	Again  string // the requested URL
}

// explain returns the error page and HTTP status for err. The status is 0 if the
// request was canceled.
func explain(err error) (failure, int) {
	var m *missing
	switch {
	case errors.As(err, &m):
		return failure{Title: "Not found", Text: m.text}, http.StatusNotFound
	case errors.Is(err, backend.ErrUnknownTopic), errors.Is(err, backend.ErrUnknownPartition):
		return failure{Title: "Not found", Text: "The topic does not exist. It may have just been deleted."}, http.StatusNotFound
	case errors.As(err, new(*viewer.Denied)):
		return failure{Title: "Not authorized", Text: "Your ACLs do not allow this page.", Detail: err.Error()}, http.StatusForbidden
	case errors.Is(err, browse.ErrRefused):
		return failure{Title: "Refused", Text: "The gateway does not return these records to the console.", Detail: err.Error()}, http.StatusForbidden
	case errors.As(err, new(*browse.HandlerError)):
		return failure{Title: "Fetch failed", Text: "The Fetch handler or one of its plugins failed. See the gateway's log for the reason."}, http.StatusInternalServerError
	case errors.Is(err, backend.ErrNotLeader):
		return failure{
			Title: "Leader unavailable", Text: "A partition has no leader, or its leader is not responding. Another gateway will take it over.", Detail: err.Error(),
		}, http.StatusServiceUnavailable
	case errors.Is(err, context.Canceled):
		return failure{}, 0
	case errors.Is(err, context.DeadlineExceeded):
		return failure{
			Title: "Timed out", Text: "The storage backend or group coordinator took longer than " + pageTimeout.String() + " to respond.", Detail: err.Error(),
		}, http.StatusGatewayTimeout
	}
	if errors.Is(err, backend.ErrUnavailable) {
		return failure{
			Title: "Storage unavailable", Text: "The gateway is running, but its storage backend is not responding. Clients receive errors until it recovers.", Detail: err.Error(),
		}, http.StatusServiceUnavailable
	}
	return failure{Title: "Internal error", Text: "The data for this page could not be loaded.", Detail: err.Error()}, http.StatusInternalServerError
}
