// Package pod has what a gateway does differently behind the Services of the Helm chart.
package pod

import (
	"context"
	"net/http"
	"os"
	"sync/atomic"
	"time"
)

const (
	// IPVariable is set by the chart, to the pod's address.
	IPVariable = "GATEWAY_POD_IP"
	// Notice is the time for three of the chart's readiness probes, and for the nodes to update their routes.
	Notice = 6 * time.Second
)

// Departure takes a pod out of its Services before the gateway shuts down.
//
// Kubernetes routes to the last pod of a Service until it learns that the pod is not ready, and it
// removes a pod's network before it reports the exit. Clients reconnect at just that moment. Their
// attempts would stay bound to the dead address until they time out, after 10 seconds in Java and 30 in
// librdkafka. So the gateway first fails its readiness probe, while it still serves its connections.
// The zero value is ready to use.
type Departure struct {
	announced atomic.Bool
}

// Delay passes signals on until ctx ends. It holds the first one back for Notice, or until the second.
func (d *Departure) Delay(ctx context.Context, signals <-chan os.Signal) <-chan os.Signal {
	delayed := make(chan os.Signal, 2)
	go func() {
		var first os.Signal
		select {
		case first = <-signals:
		case <-ctx.Done():
			return
		}
		d.announced.Store(true)
		timer := time.AfterFunc(Notice, func() { delayed <- first })
		defer timer.Stop()
		select {
		case second := <-signals:
			if timer.Stop() {
				delayed <- first
			}
			delayed <- second
		case <-ctx.Done():
		}
	}()
	return delayed
}

// Guard makes a readiness probe fail from the first signal on. d may be nil.
func (d *Departure) Guard(ready http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if d != nil && d.announced.Load() {
			http.Error(w, "not ready\nlistener: the pod is about to shut down", http.StatusServiceUnavailable)
			return
		}
		ready.ServeHTTP(w, r)
	})
}
