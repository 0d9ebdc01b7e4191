package relay

import (
	"bytes"
	"context"
	"encoding/json"
	"io"
	"net"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/util/backoff"
	"github.com/iggykafka/gateway/internal/util/tasks"
)

const (
	// followInterval is how often a standby looks for a new contact.
	followInterval = 100 * time.Millisecond
	// closeGrace is how long responses still pass through a connection that is ending.
	closeGrace = time.Second
	// resetInterval is how often a standby checks that the active gateway has not dropped a client. It
	// must exceed closeGrace.
	resetInterval = 2 * time.Second
	// maxUnconfirmed limits the clients of one port whose handshake the active gateway has not confirmed yet.
	// Confirmed clients fall under that gateway's own limits. Without this one, the clients of a frozen gateway could
	// use up the file descriptors that the standby needs to take over.
	maxUnconfirmed = 16
)

// Follow relays connections to the active gateway, until stop is called. It polls active, which returns that gateway's
// [Relay.Contact], or nil if there is none to relay to. known is false until the standby has found that out. When stop
// returns, the ports are free for this gateway's own listeners. r may be nil.
func (r *Relay) Follow(active func() (contact []byte, known bool)) (stop func()) {
	if r == nil {
		return func() {}
	}
	var current []byte
	ports := tasks.New()
	unwatch := tasks.Repeat(followInterval, func() {
		next, known := active()
		if known && next == nil {
			r.settled.Store(true)
		}
		if bytes.Equal(next, current) {
			return
		}
		current = next
		ports.Stop()
		ports = tasks.New()
		var to contact
		if json.Unmarshal(current, &to) != nil || to == r.own {
			r.settled.Store(true)
			return
		}
		var untried sync.WaitGroup
		for key := range r.addresses {
			untried.Add(1)
			ports.Go(func(ctx context.Context) { r.keepRelaying(ctx, key, to, sync.OnceFunc(untried.Done)) })
		}
		ports.Go(func(context.Context) {
			untried.Wait()
			r.settled.Store(true)
		})
	})
	return func() {
		unwatch()
		ports.Stop()
	}
}

// Settled reports whether the standby has opened its ports once, or found that it cannot. It should get
// no clients before. r may be nil.
func (r *Relay) Settled() bool { return r == nil || r.settled.Load() }

// keepRelaying relays one listener whenever that is possible, until ctx ends. It calls tried whenever
// it has opened the port or failed to.
//
// Attempts also fail during a takeover. That ends ctx, because the contact changes, so only failures
// that outlast a takeover are reported.
func (r *Relay) keepRelaying(ctx context.Context, key string, to contact, tried func()) {
	defer tried()
	failing := r.failing.WithLabelValues(key)
	defer failing.Set(0)
	retries := backoff.Policy{First: 50 * time.Millisecond, Max: 2 * time.Second}
	lastRelayed := time.Now()
	reported := false
	for failures := 1; ctx.Err() == nil; failures++ {
		err := r.relay(ctx, key, to, func() {
			failing.Set(0)
			tried()
		})
		switch {
		case err == nil:
			failures = 1
			lastRelayed = time.Now()
			reported = false
		case !reported && ctx.Err() == nil && time.Since(lastRelayed) >= r.takeover:
			reported = true
			failing.Set(1)
			r.log.Warn("this standby refuses connections, because it cannot relay them to the active gateway",
				zap.String("listener", key), zap.String("active", to.Address), zap.Error(err))
		}
		tried()
		_ = backoff.Sleep(ctx, retries.Delay(failures))
	}
}

// relay keeps a listener's port open for as long as the active gateway keeps the watch connection open. The relayed
// connections outlast the port, until ctx ends, so that a gateway that shuts down can finish their requests.
func (r *Relay) relay(ctx context.Context, key string, to contact, opened func()) error {
	watch, err := to.dial(ctx, request{Listener: key})
	if err != nil {
		return err
	}
	defer watch.Close()
	socket, err := new(net.ListenConfig).Listen(ctx, "tcp", r.addresses[key])
	if err != nil {
		return err
	}
	opened()
	r.log.Info("relaying connections to the active gateway", zap.String("listener", key), zap.String("active", to.Address))
	var accepting sync.WaitGroup
	defer accepting.Wait()
	permits := make(chan struct{}, maxUnconfirmed)
	accepting.Go(func() {
		acceptAll(ctx, socket, permits, func(client *net.TCPConn) bool {
			return r.tasks.Go(func(context.Context) {
				defer client.Close()
				server, err := to.dial(ctx, request{key, client.RemoteAddr().(*net.TCPAddr).AddrPort()})
				<-permits
				if err != nil {
					_ = watch.Close() // refuse the next clients, until the active gateway responds again
					return
				}
				defer server.Close()
				join(ctx, client, server)
			})
		})
	})
	hold(ctx, watch)
	return socket.Close()
}

// join copies in both directions. When ctx ends, it passes on no more requests, but waits a moment for
// the responses to those in flight, which the client would otherwise send again.
func join(ctx context.Context, client, server *net.TCPConn) {
	endSoon := func() {
		_ = client.SetWriteDeadline(time.Now().Add(closeGrace))
		_ = server.SetDeadline(time.Now().Add(closeGrace))
	}
	defer context.AfterFunc(ctx, func() {
		_ = client.SetReadDeadline(time.Now())
		endSoon()
	})()
	// If a client neither reads nor writes, both copies can be blocked on the client. Neither would then notice that
	// the active gateway has dropped the connection, so poll for that.
	defer tasks.Repeat(resetInterval, func() {
		if disconnected(server) {
			endSoon()
		}
	})()
	var requests sync.WaitGroup
	defer requests.Wait()
	requests.Go(func() {
		copyBytes(server, client)
		if ctx.Err() == nil {
			_ = server.CloseWrite()
		}
	})
	copyBytes(client, server)
	_ = client.CloseWrite()
	_ = client.SetReadDeadline(time.Now().Add(closeGrace))
	endSoon()
}

// copyBytes hides the sockets from io.Copy, whose splice would take four more files for each client.
func copyBytes(to io.Writer, from io.Reader) {
	_, _ = io.Copy(struct{ io.Writer }{to}, struct{ io.Reader }{from})
}
