// Package rest serves Confluent's REST API for a schema registry.
package rest

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sr"
	"go.uber.org/zap"
	"golang.org/x/sync/semaphore"
	"golang.org/x/time/rate"

	"github.com/iggykafka/gateway/internal/schemas"
	"github.com/iggykafka/gateway/internal/schemas/jsondoc"
	"github.com/iggykafka/gateway/internal/schemas/registry/catalog"
	"github.com/iggykafka/gateway/internal/schemas/registry/store"
)

const (
	// Timeout bounds a request, including its wait for a new leader.
	Timeout = 15 * time.Second
	// maxBodyBytes allows for JSON's escapes.
	maxBodyBytes = 2 * schemas.MaxBytes
	// maxBodyValues limits what a body is decoded to. The schema in it is one value.
	maxBodyValues = 10_000
	// maxBufferedBytes limits the bodies of all requests together.
	maxBufferedBytes = 16 * maxBodyBytes
	// maxSpellings limits the size of API.spellings.
	maxSpellings = 10_000
	contentType  = "application/vnd.schemaregistry.v1+json"
)

// Access decides what the client of one request may do.
type Access interface {
	// Authorize returns a *catalog.Error unless the client may do op to a subject, or to the whole
	// registry for "".
	Authorize(ctx context.Context, op kmsg.ACLOperation, subject string) error
	// Allowed is like Authorize, but records no denial. It is for a permission that another one can replace.
	Allowed(ctx context.Context, op kmsg.ACLOperation, subject string) bool
	// Changed records a requested change, and its result.
	Changed(op kmsg.ACLOperation, subject string, details []string, err error)
}

type accessKey struct{}

// WithAccess returns the context for a client's request. Without it, everything is allowed.
func WithAccess(ctx context.Context, a Access) context.Context {
	return context.WithValue(ctx, accessKey{}, a)
}

// API is the handler of all routes.
type API struct {
	store *store.Store
	// ClusterID is optional.
	ClusterID string

	mux *http.ServeMux
	// buffered limits the bytes of the request bodies in memory.
	buffered *semaphore.Weighted
	// parsing limits the requests that parse schemas at once, to leave processors and memory for Kafka's clients.
	parsing  *schemas.Gate
	log      *zap.Logger
	warnings rate.Sometimes
	// substitutions limits the log messages of closestInstead.
	substitutions rate.Sometimes
	// spellings has the spellings that have been logged. An application registers the same one at every start.
	spellings *lru.Cache[spelling, struct{}]
	// otherAPIs limits the log messages about Apicurio's clients, which retry.
	otherAPIs rate.Sometimes
}

// New returns the API of a store.
func New(s *store.Store, log *zap.Logger) *API {
	a := &API{
		store: s, mux: http.NewServeMux(), log: log, warnings: rate.Sometimes{Interval: time.Minute}, substitutions: rate.Sometimes{Interval: time.Second},
		buffered: semaphore.NewWeighted(maxBufferedBytes), parsing: schemas.NewGate(),
	}
	a.otherAPIs.Interval = time.Minute
	a.spellings, _ = lru.New[spelling, struct{}](maxSpellings) // the size is valid
	byPath := map[string][]route{}
	for _, r := range routes {
		byPath[r.path] = append(byPath[r.path], r)
	}
	for path, methods := range byPath {
		a.mux.HandleFunc(path, func(w http.ResponseWriter, r *http.Request) { a.serve(w, r, methods) })
	}
	a.mux.HandleFunc("/", a.serveUnknown)
	return a
}

// ServeHTTP implements http.Handler.
func (a *API) ServeHTTP(w http.ResponseWriter, r *http.Request) { a.mux.ServeHTTP(w, trimmed(r)) }

// Route returns the method and the pattern of a request's route, or "other".
func (a *API) Route(r *http.Request) string {
	_, pattern := a.mux.Handler(trimmed(r))
	for _, known := range routes {
		if known.path == pattern && known.method == methodOf(r) {
			return known.method + " " + strings.TrimSuffix(pattern, "{$}")
		}
	}
	return "other"
}

// trimmed returns the request without extra slashes around its path. The mux would redirect such a request, and the
// client would then turn a POST into a GET.
func trimmed(r *http.Request) *http.Request {
	r = r.Clone(r.Context())
	r.URL.RawPath = "/" + strings.Trim(r.URL.EscapedPath(), "/")
	r.URL.Path, _ = url.PathUnescape(r.URL.RawPath) // it was escaped
	return r
}

func methodOf(r *http.Request) string {
	if r.Method == http.MethodHead {
		return http.MethodGet
	}
	return r.Method
}

func (a *API) serve(w http.ResponseWriter, r *http.Request, methods []route) {
	ctx, cancel := context.WithTimeout(r.Context(), Timeout)
	defer cancel()
	body, err := a.handle(&request{API: a, ctx: ctx, http: r, query: r.URL.Query()}, methods)
	if err == nil {
		write(w, http.StatusOK, body)
		return
	}
	if !errors.As(err, new(*catalog.Error)) && r.Context().Err() == nil {
		a.warnings.Do(func() { a.log.Warn("a request to the schema registry has failed", zap.Error(err)) })
		err = cmp.Or(ctx.Err(), err)
	}
	WriteError(w, err)
}

func (a *API) handle(r *request, methods []route) (_ response, err error) {
	i := slices.IndexFunc(methods, func(m route) bool { return m.method == methodOf(r.http) })
	if i < 0 {
		return nil, catalog.Errorf(http.StatusMethodNotAllowed, "HTTP 405 Method Not Allowed")
	}
	route := methods[i]
	if r.subject, err = catalog.ParseSubject(r.http.PathValue("subject")); err != nil {
		return nil, err
	}
	for _, name := range []string{"subject", "subjectPrefix"} {
		if _, err := catalog.ParseSubject(r.query.Get(name)); err != nil {
			return nil, err
		}
	}
	scope := r.subject
	if route.needs == toRead { // schemas refer to each other and share IDs, so a client may read all or none
		scope = ""
	}
	if err := r.authorize(route.needs, scope); err != nil {
		return nil, err
	}
	defer func() {
		if access, ok := r.ctx.Value(accessKey{}).(Access); ok && route.needs != toRead && !r.unchanged {
			access.Changed(route.needs, r.subject, r.details, err)
		}
	}()
	if route.method == http.MethodPost || route.method == http.MethodPut {
		size := r.http.ContentLength
		if size < 0 || size > maxBodyBytes {
			size = maxBodyBytes
		}
		if err := a.buffered.Acquire(r.ctx, size); err != nil {
			return nil, err
		}
		defer a.buffered.Release(size)
	}
	return route.handle(r)
}

// request is one call of a route.
type request struct {
	*API
	ctx     context.Context
	http    *http.Request
	query   url.Values
	subject string
	// details describe the change for the audit log. unchanged means that the request turned out to need no change, so
	// nothing is logged.
	details   []string
	unchanged bool
}

func (r *request) authorize(op kmsg.ACLOperation, subject string) error {
	if access, ok := r.ctx.Value(accessKey{}).(Access); ok {
		return access.Authorize(r.ctx, op, subject)
	}
	return nil
}

// authorizeReferences checks that the client may refer to each referenced subject. A reference keeps that subject from
// being deleted, so the client needs the permission to write or to read the subject's topic.
func (r *request) authorizeReferences(references []sr.SchemaReference) error {
	access, ok := r.ctx.Value(accessKey{}).(Access)
	if !ok {
		return nil
	}
	for _, ref := range references {
		subject, err := catalog.ParseSubject(ref.Subject)
		if err == nil && !access.Allowed(r.ctx, toWrite, subject) {
			err = access.Authorize(r.ctx, toRead, subject)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// flag reports whether a query parameter is true. It ignores case, because .NET sends "True".
func (r *request) flag(name string) bool { return strings.EqualFold(r.query.Get(name), "true") }

// decode reads the JSON body. It requires a Content-Type that a browser does not send to another site without asking
// first, so that a web page cannot post to the registry.
func (r *request) decode(into any) error {
	kind, _, _ := mime.ParseMediaType(r.http.Header.Get("Content-Type"))
	isJSON := kind == "application/json" || strings.HasPrefix(kind, "application/") && strings.HasSuffix(kind, "+json")
	if !isJSON && kind != "application/octet-stream" {
		return catalog.Errorf(http.StatusUnsupportedMediaType, "The Content-Type must be %s or application/json.", contentType)
	}
	body, err := io.ReadAll(io.LimitReader(cmp.Or[io.ReadCloser](r.http.Body, http.NoBody), maxBodyBytes+1))
	if len(body) > maxBodyBytes {
		return catalog.Errorf(catalog.TooLarge, "The request exceeds %d MiB.", maxBodyBytes>>20)
	}
	if jsondoc.HasMoreValues(body, maxBodyValues) {
		return catalog.Errorf(catalog.TooLarge, "The request has more than %d JSON values.", maxBodyValues)
	}
	err = cmp.Or(err, json.Unmarshal(body, into))
	if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok { // its text has Go's types
		err = fmt.Errorf("%s cannot be a JSON %s", cmp.Or(wrong.Field[strings.LastIndexByte(wrong.Field, '.')+1:], "the body"), wrong.Value)
	}
	if err != nil {
		return catalog.Errorf(http.StatusBadRequest, "The request is not valid: %.300s", err)
	}
	return nil
}

// version parses the version in the path.
func (r *request) version() (int, error) {
	text := r.http.PathValue("version")
	if strings.EqualFold(text, "latest") {
		return catalog.Latest, nil
	}
	if n, err := strconv.ParseInt(text, 10, 32); err == nil && (n > 0 || n == catalog.Latest) {
		return int(n), nil
	}
	return 0, catalog.Errorf(catalog.InvalidVersion, `The specified version '%.100s' is not a valid version id. Allowed values are between [1, 2^31-1] and the string "latest".`, text)
}

// parse runs work once the gate for parsing admits it. work may parse s, and any version of the request's subject.
func (r *request) parse(c *catalog.Catalog, s catalog.Schema, work func() error) error {
	return r.parsing.Do(r.ctx, c.LargestSource(r.subject, s), work)
}
