package console

import (
	"bytes"
	"context"
	"errors"
	"maps"
	"net/http"
	"time"

	"github.com/google/uuid"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/admin/internal/browse"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/settings"
	"github.com/iggykafka/gateway/core/topicconfig"
	"github.com/iggykafka/gateway/internal/common/problem"
	"github.com/iggykafka/gateway/internal/common/replicastatus"
	"github.com/iggykafka/gateway/internal/common/router"
	"github.com/iggykafka/gateway/internal/common/topology"
	"github.com/iggykafka/gateway/internal/feature/schemas"
	"github.com/iggykafka/gateway/internal/feature/traffic"
)

// Root is the path prefix of all pages.
const Root = "/console/"

const (
	// pageTimeout limits a page's calls to the store and the coordinator.
	pageTimeout = 5 * time.Second
	// pageSize is the number of table rows per page.
	pageSize = 50
	// longPageSize replaces it for members and partitions, whose rows are short.
	longPageSize = 100
	// pagesAtOnce is how many pages may query the store concurrently. Others wait,
	// so that many open windows add no load.
	pagesAtOnce = 4
)

// Store is the part of a [backend.Backend] that is shown.
type Store interface {
	Topic(ctx context.Context, name string) (backend.Topic, error)
	AllTopics(ctx context.Context) ([]backend.Topic, error)
	Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error)
	FetchOffsets(ctx context.Context, group string, ps []backend.Partition) (map[backend.Partition]backend.CommittedOffset, error)
	OffsetGroups(ctx context.Context) ([]string, error)
	Sizes(ctx context.Context, topic uuid.UUID) ([]int64, error)
	LogDir(ctx context.Context) (backend.LogDir, error)
	ClusterID(ctx context.Context) (string, error)
}

// Groups is the part of a [coordinator.Coordinator] that is shown.
type Groups interface {
	coordinator.Describer
	coordinator.Lister
	coordinator.Historian
	coordinator.Counter
}

// Sources holds the data sources of the pages.
type Sources struct {
	Store   Store
	Groups  Groups
	Catalog *topicconfig.Catalog
	Node    *settings.Node
	APIs    []handler.Spec // by key
	Mix     *Mix
	// Security is shown on a page of its own.
	Security Security
	// Shares is nil if share groups are off.
	Shares coordinator.SharePartitions
	// Transactions is optional.
	Transactions Transactions
	// Traffic is optional.
	Traffic *traffic.Meter
	// Actions is optional.
	Actions Actions
	// Sensitive is optional.
	Sensitive Sensitive
	// Log is optional.
	Log *zap.Logger
	// Version is the gateway's.
	Version string
	// Now is the clock; nil is the system's.
	Now func() time.Time
}

// Console serves the pages. Create one with [New].
type Console struct {
	Sources
	views    *views
	mux      *http.ServeMux
	readers  semaphore              // for all that reads records
	registry *schemas.Registry      // nil: records are not decoded
	replicas replicastatus.Reporter // may be nil
	problems problem.Lister         // may be nil
	// These are nil if this gateway is the only active one.
	gateways backend.Gateways
	leaders  *browse.Leaders
	peers    *router.Router
}

// New returns the pages. They are served under [Root].
func New(s Sources) (*Console, error) {
	if s.Now == nil {
		s.Now = time.Now
	}
	c := &Console{Sources: s, views: newViews(s.Now), mux: http.NewServeMux(), gateways: topology.GatewaysOf(s.Store)}
	c.problems, _ = backend.As[problem.Lister](s.Store)
	slots, readers := make(semaphore, pagesAtOnce), make(semaphore, readersAtOnce)
	c.readers = readers
	records := func(build builder) builder {
		return c.sensitive("Record contents", requires(kmsg.Fetch, read, viewer.Topic, build))
	}
	ofGateway := func(build builder) builder { return requires(kmsg.DescribeCluster, describe, cluster, build) }
	handle := func(path, view string, slots semaphore, build builder) {
		c.mux.Handle("GET "+Root+path, c.page(view, slots, build))
	}
	handle("{$}", "overview", slots, c.overview)
	handle("topics", "topics", slots, c.topics)
	handle("topic", "topic", slots, requires(kmsg.Metadata, describe, viewer.Topic, c.topic))
	handle("messages", "messages", readers, records(c.messages))
	handle("message", "message", readers, records(c.message))
	handle("download", "message", readers, records(c.download))
	handle("groups", "groups", slots, c.coordinated("Groups", c.groups))
	handle("group", "group", slots, c.coordinated("Groups", requires(kmsg.DescribeGroups, describe, viewer.Group, c.group)))
	handle("transactions", "transactions", slots, c.coordinated("Transactions", c.transactions))
	handle("live", "live", nil, ofGateway(c.live))
	handle("live/part", "live-part", nil, ofGateway(c.live))
	handle("security", "security", slots, ofGateway(c.security))
	handle("acls", "acls", slots, c.sensitive("ACLs", requires(kmsg.DescribeACLs, describe, cluster, c.acls)))
	handle("users", "users", slots, c.sensitive("Users", requires(kmsg.DescribeUserSCRAMCredentials, describe, cluster, c.users)))
	handle("quotas", "quotas", slots, c.sensitive("Quotas", requires(kmsg.DescribeClientQuotas, describeConfigs, cluster, c.quotas)))
	ofRegistry := func(build builder) builder {
		return c.sensitive("Schemas", requires(kmsg.Fetch, read, schemaTopic, build))
	}
	handle("subjects", "subjects", slots, ofRegistry(c.subjects))
	handle("subject", "subject", slots, ofRegistry(c.subject))
	handle("replica", "replica", slots, ofGateway(c.replica))
	handle("apis", "apis", nil, ofGateway(c.apis))
	sameOrigin := new(http.CrossOriginProtection)
	sameOrigin.SetDenyHandler(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "a cross-origin request is refused; a proxy must pass on the browser's Host header with its port, "+
			"and admin.action_hosts must list that name", http.StatusForbidden)
	}))
	acting := make(semaphore, pagesAtOnce) // a slow action must not hold up the pages
	for _, a := range allActions() {
		handle(a.Path, "action", slots, c.act(a))
		c.mux.Handle("POST "+Root+a.Path, sameOrigin.Handler(c.page("action", acting, c.act(a))))
	}
	c.mux.Handle("GET "+Root+"assets/{name}", http.HandlerFunc(asset))
	c.mux.Handle("GET "+Root, c.page("", nil, func(context.Context, *http.Request) (any, error) {
		return nil, &missing{"This page does not exist."}
	}))
	return c, nil
}

// contentSecurity allows only this origin's script and style files, and no
// inline code.
const contentSecurity = "default-src 'none'; script-src 'self'; style-src 'self'; img-src 'self'; connect-src 'self'; " +
	"form-action 'self'; base-uri 'none'; frame-ancestors 'none'"

// ServeHTTP serves a page or one of its files.
func (c *Console) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Security-Policy", contentSecurity)
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.Header().Set("Referrer-Policy", "same-origin") // with no-referrer, a browser hides the origin of our own forms
	c.mux.ServeHTTP(w, r)
}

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

// page serves a view. A page is either complete or an error page, because it is rendered before
// its first byte is sent. A slow browser does not hold a slot.
func (c *Console) page(view string, slots semaphore, build builder) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch resp, err := c.load(r, view, slots, build); {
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
func (c *Console) load(r *http.Request, view string, slots semaphore, build builder) (response, error) {
	ctx, cancel := context.WithTimeout(r.Context(), pageTimeout)
	defer cancel()
	if slots != nil {
		if err := slots.acquire(ctx); err != nil {
			return c.render(r, view, nil, err)
		}
		defer slots.release()
	}
	data, err := build(ctx, r)
	if file, ok := data.(attachment); ok && err == nil {
		return file.response(), nil
	}
	return c.render(r, view, data, err)
}

// render returns the page for the result of a builder.
func (c *Console) render(r *http.Request, view string, data any, buildErr error) (response, error) {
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
	links.schemas = c.registry != nil && viewer.May(r.Context(), read, schemaTopic(""))
	links.actions = len(c.Actions.reasonsOff()) == 0
	err := c.views.render(&out, shown, view, viewer.From(r.Context()), links, data)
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
