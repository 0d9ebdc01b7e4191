package console

import (
	"context"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/iggykafka/gateway/admin/internal/survey"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/scaleout"
	"github.com/iggykafka/gateway/internal/scaleout/peer"
	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// peerTimeout is how long a page waits for other gateways before it shows what it has. A page
// may do so twice within pageTimeout.
const peerTimeout = 2 * time.Second

// deployment is what pages know of the other active gateways, and how they ask them.
type deployment struct {
	// These are nil if this gateway is the only active one.
	gateways backend.Gateways
	peers    *scaleout.Router

	meter *traffic.Meter // may be nil
}

// gatewayTable is the overview's list of several active gateways.
type gatewayTable struct {
	Rows []gatewayRow
	Sort sorting
	// Counted is false if the topics are not known.
	Counted bool
}

type gatewayRow struct {
	ID               int32
	Self, Controller bool
	Leaving          bool
	Listeners        []shownListener
	Partitions       int
}

var gatewayColumns = columns[gatewayRow]{
	"id":         by(func(g gatewayRow) int32 { return g.ID }),
	"partitions": by(func(g gatewayRow) int { return g.Partitions }),
}

// newGatewayTable lists the gateways of m. led has the number of partitions that each leads, and is nil if unknown.
func newGatewayTable(r *http.Request, m backend.Membership, led map[int32]int) *gatewayTable {
	t := &gatewayTable{Counted: led != nil}
	for _, g := range m.Gateways {
		row := gatewayRow{ID: g.ID, Self: g.ID == m.Self, Controller: g.ID == m.Controller, Leaving: g.Leaving, Partitions: led[g.ID]}
		for _, e := range g.Endpoints {
			row.Listeners = append(row.Listeners, shownListener{Name: e.Listener, Address: addressOf(e)})
		}
		t.Rows = append(t.Rows, row)
	}
	t.Sort = gatewayColumns.sortAll(r, sortable{section: "gateways", initial: "id"}, t.Rows)
	return t
}

func addressOf(e backend.Endpoint) string { return net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))) }

// onController says where groups and transactions are, if this gateway does not have them.
type onController struct {
	ID      int32 // or backend.NoGateway
	Address string
	Link    string // to a page of its console; empty if that is not known
}

// elsewhere says which gateway is the controller, and so hosts the coordinators. It returns nil if that is this
// gateway. page is the path on the controller's console to link to.
func (d deployment) elsewhere(ctx context.Context, page string) *onController {
	if d.gateways == nil {
		return nil
	}
	m := d.gateways.Membership()
	if m.Controller == m.Self {
		return nil
	}
	at := &onController{ID: m.Controller}
	if g, ok := m.Gateway(m.Controller); ok && len(g.Endpoints) > 0 {
		at.Address = addressOf(g.Endpoints[0])
		if base := d.consoleOf(ctx, g.ID, g.Endpoints[0].Host); base != "" {
			at.Link = base + page
		}
	}
	return at
}

// elsewherePage replaces a page that only the controller can show.
type elsewherePage struct {
	*onController
	What string
}

func (p *elsewherePage) Error() string { return fmt.Sprintf("%s are on gateway %d", p.What, p.ID) }

// coordinated wraps a page that needs the coordinators.
func (d deployment) coordinated(what string, build builder) builder {
	return func(ctx context.Context, r *http.Request) (any, error) {
		if at := d.elsewhere(ctx, r.URL.RequestURI()); at != nil {
			return nil, &elsewherePage{at, what}
		}
		return build(ctx, r)
	}
}

// fromPeers calls ask, and reports whether it has failed only because another gateway did not
// respond in time. The page then omits the result.
func (d deployment) fromPeers(ctx context.Context, ask func(context.Context) error) (unreachable bool, err error) {
	if d.gateways == nil {
		return false, ask(ctx)
	}
	bounded, cancel := context.WithTimeout(ctx, peerTimeout)
	defer cancel()
	if err = ask(bounded); survey.Unreachable(err) && ctx.Err() == nil {
		return true, nil
	}
	return false, err
}

// adminURL asks another gateway for the URL of its admin listener.
const adminURL peer.Method[struct{}, string] = "console.URL"

// linkTimeout is how long a page waits for what it needs only for a link.
const linkTimeout = time.Second

// consoleOf returns the URL of another gateway's admin listener, or "" if it has none or does not
// say. host replaces a wildcard address.
func (d deployment) consoleOf(ctx context.Context, id int32, host string) string {
	if d.peers == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	text, _ := scaleout.Send(ctx, *d.peers, id, adminURL, struct{}{})
	return reachableURL(text, host)
}

// reachableURL puts host in the place of a URL's wildcard address. It returns "" for an invalid URL.
func reachableURL(text, host string) string {
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return ""
	}
	if host != "" && net.ParseIP(u.Hostname()).IsUnspecified() {
		u.Host = net.JoinHostPort(host, u.Port())
	}
	return u.String()
}
