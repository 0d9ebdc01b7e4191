package peer

import (
	"bytes"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptrace"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/util/network"
)

// Method is the name of a call, with the types of its request and response.
//
// Both travel as gob, so only exported fields arrive, and an empty slice or map arrives as nil.
// Gateways of different versions talk during an upgrade: add fields, and never change one.
type Method[Request, Response any] string

// Empty is the request or response of a method that needs none.
type Empty struct{}

// handler serves a method for other gateways.
type handler interface {
	serve(ctx context.Context, request io.Reader, response io.Writer) error
}

type handlerFunc[Request, Response any] func(context.Context, Request) (Response, error)

type reply[Response any] struct {
	Response Response
	Err      *Error
}

// Handle serves the method on a node. The context of f ends when the caller gives up, or
// its connection or the node is closed. It has no deadline.
func (m Method[Request, Response]) Handle(n *Node, f func(context.Context, Request) (Response, error)) {
	n.handlers.Store(string(m), handlerFunc[Request, Response](f))
}

// Call calls the method at another node's address, and waits until ctx ends. At the node's own
// address it calls the handler directly, with the same memory.
//
// It returns the handler's response and error. Otherwise the error matches [ErrNotSent] or [ErrNoResponse].
func (m Method[Request, Response]) Call(ctx context.Context, n *Node, address string, request Request) (Response, error) {
	var result reply[Response]
	ctx, cancel := n.bind(ctx)
	defer cancel()
	if address == "" {
		return result.Response, fmt.Errorf("%s: %w: no gateway is known for it", m, ErrNotSent)
	}
	if address == n.Address() {
		registered, _ := n.handlers.Load(string(m))
		f, ok := registered.(handlerFunc[Request, Response])
		if !ok || !n.begin() {
			return result.Response, fmt.Errorf("%s: %w: %w", m, ErrNotSent, ErrNotServed)
		}
		defer n.tasks.Done()
		return f(ctx, request)
	}
	var body bytes.Buffer
	if err := gob.NewEncoder(&body).Encode(&request); err != nil {
		return result.Response, fmt.Errorf("%s: %w: %w", m, ErrNotSent, err)
	}
	err := n.post(ctx, address, string(m), &body, func(r io.Reader) error { return decode(r, &result) })
	if err != nil {
		var none Response
		return none, fmt.Errorf("%s at %s: %w", m, address, err)
	}
	return result.Response, result.Err.Err()
}

// These are the errors of a call that has no result.
var (
	// ErrNotSent means that the handler did not run. It matches backend.ErrUnavailable.
	ErrNotSent = fmt.Errorf("%w: the other gateway cannot be reached", backend.ErrUnavailable)
	// ErrNoResponse means that the handler may have run, or may run later. It matches
	// backend.ErrOutcomeUnknown.
	ErrNoResponse = fmt.Errorf("%w: the other gateway did not respond", backend.ErrOutcomeUnknown)
	// ErrNotServed comes with ErrNotSent from a gateway that is starting or stopping, or whose
	// release lacks the method.
	ErrNotServed = errors.New("it does not serve this call")
)

func (n *Node) post(ctx context.Context, address, method string, body io.Reader, read func(io.Reader) error) error {
	var connected atomic.Bool
	ctx = httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { connected.Store(true) }})
	request, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+address+"/"+method, body)
	if err != nil {
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	}
	response, err := network.RoundTrip(n.Network, n.transport, request)
	switch {
	case err != nil && !connected.Load():
		return fmt.Errorf("%w: %w", ErrNotSent, err)
	case err != nil:
		return fmt.Errorf("%w: %w", ErrNoResponse, err)
	}
	defer response.Body.Close()
	if response.StatusCode == http.StatusNotFound {
		return fmt.Errorf("%w: %w", ErrNotSent, ErrNotServed)
	}
	if err := read(response.Body); err != nil {
		return fmt.Errorf("%w: %w", ErrNoResponse, err)
	}
	return nil
}

func (n *Node) serve(w http.ResponseWriter, r *http.Request) {
	registered, _ := n.handlers.Load(strings.TrimPrefix(r.URL.Path, "/"))
	h, ok := registered.(handler)
	if !ok || !n.begin() {
		w.WriteHeader(http.StatusNotFound)
		return
	}
	defer n.tasks.Done()
	ctx, cancel := n.bind(r.Context())
	defer cancel()
	if err := h.serve(ctx, r.Body, w); err != nil && ctx.Err() == nil {
		n.log.Warn("cannot serve a call of another gateway", zap.String("method", r.URL.Path), zap.Error(err))
	}
}

func (f handlerFunc[Request, Response]) serve(ctx context.Context, body io.Reader, w io.Writer) error {
	var request Request
	if err := decode(body, &request); err != nil {
		return err
	}
	response, err := f(ctx, request)
	return gob.NewEncoder(w).Encode(reply[Response]{response, NewError(err)})
}
