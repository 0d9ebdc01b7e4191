package console

import (
	"context"
	"net"
	"net/url"
	"time"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/common/peer"
	"github.com/iggykafka/gateway/internal/common/router"
)

// openable has the permissions that decide which links a page shows.
type openable struct{ cluster, quotas, messages, schemas, actions bool }

// openableBy takes the topic that a page is about, if any.
func openableBy(ctx context.Context, topic string) openable {
	return openable{
		cluster: mayDescribeCluster(ctx), quotas: viewer.May(ctx, describeConfigs, security.Cluster),
		messages: topic == "" || viewer.May(ctx, read, viewer.Topic(topic)),
	}
}

// may reports whether the user may open a view.
func (o openable) may(view string) bool {
	switch view {
	case "live", "security", "acls", "users", "apis":
		return o.cluster
	case "subjects":
		return o.schemas
	case "quotas":
		return o.quotas
	case "action":
		return o.actions
	case "messages":
		return o.messages
	}
	return true
}

// adminURL returns admin.Listener.URL of a gateway. Earlier releases fail it.
const adminURL peer.Method[struct{}, string] = "console.URL"

// linkTimeout is how long a page waits for another gateway only to link to it.
const linkTimeout = time.Second

// consoleOf returns the URL of another gateway's admin listener, or "" if it has none or does not
// say. host replaces a wildcard address.
func (c *Console) consoleOf(ctx context.Context, id int32, host string) string {
	if c.peers == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, linkTimeout)
	defer cancel()
	text, _ := router.Send(ctx, *c.peers, id, adminURL, struct{}{})
	u, err := url.Parse(text)
	if err != nil || u.Host == "" {
		return ""
	}
	if net.ParseIP(u.Hostname()).IsUnspecified() {
		u.Host = net.JoinHostPort(host, u.Port())
	}
	return u.String()
}
