package server

import (
	"bufio"
	"cmp"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/handler"
)

// Values of the key advertise for a listener whose address is not known in advance.
const (
	// AdvertiseFromConnection gives each client the local address of its own connection.
	AdvertiseFromConnection = "from:connection"
	// AdvertiseFromHTTP gives clients the Host of the first "GET /advertise" to the listener's port.
	AdvertiseFromHTTP = "from:http"
)

// AdvertisesDynamically reports whether Advertise names a way to find the address, and not an address.
func (c ListenerConfig) AdvertisesDynamically() bool {
	return c.Advertise == AdvertiseFromConnection || c.Advertise == AdvertiseFromHTTP
}

// maxHTTPRequest limits the request line and the headers of an HTTP request, in bytes.
const maxHTTPRequest = 8 << 10

// errHTTPAnswered ends a connection that carried an HTTP request.
var errHTTPAnswered = errors.New("an HTTP request has been answered")

// learnedAddress is the advertised address of a listener with advertise=from:http. The first valid GET /advertise
// sets it, and it never changes afterwards.
type learnedAddress struct {
	once  sync.Once
	known chan struct{} // closed when at is set
	at    handler.Listener

	due    time.Time   // when the address should be known
	wanted atomic.Bool // a Kafka client has had to wait for it
}

// address returns the listener as its clients see it. The host is empty if it depends on the
// connection, or has not been learned yet.
func (l *listener) address() handler.Listener {
	if l.learned != nil {
		select {
		case <-l.learned.known:
			return l.learned.at
		default:
		}
	}
	return l.at
}

// findAddress sets the address that the client is told to connect to, if the configuration has none.
func (c *conn) findAddress() error {
	switch c.listener.cfg.Advertise {
	case AdvertiseFromConnection:
		c.caller.Listener.Host = c.socket.LocalAddr().(*net.TCPAddr).IP.String()
	case AdvertiseFromHTTP:
		c.socket.readBy = c.opened.Add(c.s.cfg.FirstRequestTimeout)
		in := bufio.NewReader(io.LimitReader(&c.socket, maxHTTPRequest))
		first, err := in.Peek(1)
		if err != nil {
			return timeout(err, errFirstRequestTimeout)
		}
		if 'A' <= first[0] && first[0] <= 'Z' { // an HTTP method; as a Kafka length prefix, it would exceed 1 GiB
			return c.serveHTTP(in)
		}
		peeked, _ := in.Peek(in.Buffered())
		c.socket.unread = append(peeked, c.socket.unread...)
		return c.awaitAddress()
	}
	return nil
}

// awaitAddress holds a Kafka client until the listener has an address. Any guess could lead the
// client to another broker.
func (c *conn) awaitAddress() error {
	l := c.listener
	if l.address().Host == "" {
		l.learned.wanted.Store(true)
		l.waitingLog.Do(func() {
			c.s.log.Warn("Kafka clients wait until the listener has learned its address; send GET /advertise to the address that they use",
				zap.String("listener", l.cfg.Name))
		})
		select {
		case <-l.learned.known:
		case <-c.ctx.Done():
			return c.ctx.Err()
		case <-time.After(c.s.cfg.FirstRequestTimeout - c.age()):
			return errFirstRequestTimeout
		}
	}
	c.caller.Listener = l.address()
	return nil
}

// serveHTTP answers one HTTP request. It always returns an error, which closes the connection.
func (c *conn) serveHTTP(in *bufio.Reader) error {
	status, text := http.StatusBadRequest, "this is a Kafka listener, which answers only GET /advertise"
	if r, err := http.ReadRequest(in); err == nil {
		if r.Method == http.MethodGet && r.URL.Path == "/advertise" {
			status, text = c.listener.learn(r)
		} else {
			status = http.StatusNotFound
		}
	}
	_, err := fmt.Fprintf(&c.socket, "HTTP/1.1 %d %s\r\nContent-Type: text/plain; charset=utf-8\r\nX-Content-Type-Options: nosniff\r\n"+
		"Content-Length: %d\r\nConnection: close\r\n\r\n%s\n", status, http.StatusText(status), len(text)+1, text)
	return cmp.Or(err, errHTTPAnswered)
}

// fromBrowser reports whether a request seems to come from a browser, which must not let a web page set the address.
// No single header shows that: browsers send Sec-Fetch-* only to HTTPS and loopback addresses, and an image has no
// Origin. Node's fetch sends "Sec-Fetch-Mode: cors" and "Accept-Language: *", and PowerShell calls itself Mozilla.
func fromBrowser(h http.Header) bool {
	for _, name := range []string{"Origin", "Referer", "Sec-Fetch-Site", "Sec-Fetch-Dest", "Sec-Fetch-User"} {
		if _, sent := h[name]; sent {
			return true
		}
	}
	if agent := h.Get("User-Agent"); strings.HasPrefix(agent, "Mozilla/") && !strings.Contains(agent, "PowerShell/") {
		return true
	}
	// After DNS rebinding, a script can copy Node's User-Agent and Accept-Language, but no Sec-Fetch-* header.
	mode := h.Get("Sec-Fetch-Mode")
	if _, sent := h["Accept-Language"]; sent && mode == "" {
		return true
	}
	return cmp.Or(mode, "cors") != "cors" || cmp.Or(h.Get("Accept-Language"), "*") != "*"
}

// checkAddresses is part of the readiness check. It returns an error if a listener has not learned its address, and
// either a client has had to wait for it or first_request_timeout has passed since the start. Until then the gateway
// counts as ready, because a test fixture may wait for readiness before it sends GET /advertise.
func (s *Server) checkAddresses() error {
	for _, l := range s.listeners {
		unknown := l.learned != nil && l.address().Host == ""
		if unknown && (l.learned.wanted.Load() || time.Now().After(l.learned.due)) {
			return fmt.Errorf("%s has not learned its address since the start; send GET /advertise to the address that its clients use", l.cfg.Name)
		}
	}
	return nil
}

// learn takes the listener's address from a request, unless it has one. It returns the response.
func (l *listener) learn(r *http.Request) (status int, text string) {
	if fromBrowser(r.Header) {
		return http.StatusForbidden, "a browser cannot set the advertised address"
	}
	if strings.ContainsFunc(r.Host, func(c rune) bool { return c <= ' ' || c > '~' }) { // http.ReadRequest does not check it
		return http.StatusBadRequest, "the Host header is not printable ASCII"
	}
	host, port, err := parseAdvertise(r.Host)
	if err != nil {
		return http.StatusBadRequest, "the Host header: " + err.Error()
	}
	asked := l.at
	asked.Host, asked.Port = strings.ToLower(host), int32(cmp.Or(port, 80)) // #nosec G115 -- a port
	l.learned.once.Do(func() {
		l.learned.at = asked
		close(l.learned.known)
		l.s.publishListeners()
		l.s.log.Info("the listener has learned its advertised address", zap.String("listener", l.cfg.Name), zap.String("advertise", r.Host))
	})
	at := l.address()
	address := net.JoinHostPort(at.Host, strconv.Itoa(int(at.Port)))
	if at != asked {
		return http.StatusConflict, "the listener already advertises " + address
	}
	return http.StatusOK, address
}
