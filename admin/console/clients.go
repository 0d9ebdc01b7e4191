package console

import (
	"context"
	"net/http"
	"sync"

	"github.com/iggykafka/gateway/internal/topics/traffic"
)

// topicClients are the busiest clients on the page of a topic.
type topicClients struct {
	traffic.ClientReport
	Sort sorting
	// Hidden says why the names of clients are not shown. It is empty if they are.
	Hidden string
}

var clientColumns = columns[traffic.Client]{
	"client":      by(func(c traffic.Client) string { return c.ClientID }),
	"user":        by(func(c traffic.Client) string { return c.User }),
	"host":        by(func(c traffic.Client) string { return c.Host }),
	"records_in":  by(func(c traffic.Client) float64 { return c.RecordsIn }),
	"bytes_in":    by(func(c traffic.Client) float64 { return c.BytesIn }),
	"records_out": by(func(c traffic.Client) float64 { return c.RecordsOut }),
	"bytes_out":   by(func(c traffic.Client) float64 { return c.BytesOut }),
}

// askClients begins to collect the clients of a topic that the user may describe, so that a slow gateway does not add to
// the page's other waits. The result is nil if traffic is not counted.
func (tp topicPages) askClients(ctx context.Context, r *http.Request, topic string) (wait func() *topicClients) {
	wait = sync.OnceValue(func() *topicClients {
		switch {
		case tp.deployment.meter == nil:
			return nil
		case !tp.showsNames():
			return &topicClients{Hidden: "The names of clients are not shown, because the console's sensitive pages are off."}
		case !mayDescribeCluster(ctx):
			return &topicClients{Hidden: "You need DESCRIBE on the cluster to see the names of clients."}
		}
		c := &topicClients{ClientReport: tp.deployment.meter.Clients(ctx, traffic.ClientQuery{Topic: topic}, func(string) bool { return true })}
		c.Sort = clientColumns.sortAll(r, sortable{section: "clients", initial: "-bytes_in"}, c.Clients)
		return c
	})
	go wait()
	return wait
}
