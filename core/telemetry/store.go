package telemetry

import (
	"encoding/binary"
	"errors"
	"hash/crc32"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/google/uuid"
	"github.com/prometheus/client_golang/prometheus"
)

// These errors say why a [Store] refuses a client's request.
var (
	// ErrID means that a push has the zero client instance ID, or the one that Kafka reserves.
	ErrID = errors.New("invalid client instance id")
	// ErrTerminating means that the client has already sent its final push.
	ErrTerminating = errors.New("the client is terminating")
	// ErrEarly means that the client has sent a request before its push interval has passed.
	ErrEarly = errors.New("telemetry request sent before the push interval elapsed")
	// ErrSubscription means that a push does not have the ID of the client's current subscription.
	ErrSubscription = errors.New("unknown subscription")
	// ErrCompression means that a push has an unknown compression type.
	ErrCompression = errors.New("unsupported compression")
	// ErrTooLarge means that a push exceeds Config.MaxBytes.
	ErrTooLarge = errors.New("push too large")
	// ErrInvalid means that the data of a push cannot be decoded as OTLP metrics.
	ErrInvalid = errors.New("invalid metrics")
)

const (
	// remembered is the number of push intervals after which a silent client is forgotten.
	remembered = 3
	// linger is how long a client's metrics are kept after its final push, so that Prometheus can scrape them.
	linger = time.Minute
	// maxClientID is the maximum length of the client_id label, in bytes.
	maxClientID = 256
	// zstd is the codec with the largest number.
	zstd = 4
)

// reserved is the only UUID besides zero that Kafka never assigns.
var reserved = uuid.UUID{15: 1}

// Subscription tells a client which metrics to push, and how often.
type Subscription struct {
	// Client is the client instance ID.
	Client uuid.UUID
	// ID identifies the subscription. The client must send it with each push.
	ID int32
	// Metrics lists the prefixes of the wanted metric names. An empty list selects no metrics, and the
	// prefix "" selects all.
	Metrics []string
	// Interval is the time between two pushes.
	Interval time.Duration
}

// Store tracks the subscription of each client instance, and keeps its latest metrics. It exports them as a
// prometheus.Collector. It is safe for concurrent use.
//
// The GetTelemetrySubscriptions handler calls [Store.SubscribePeer]. The PushTelemetry handler calls
// [Store.Admit], decompresses the data, and then calls [Store.Record].
type Store struct {
	cfg     Config
	hash    uint32 // of the configuration's subscription
	rules   atomic.Pointer[[]Rule]
	wanted  atomic.Bool
	now     func() time.Time
	dropped *prometheus.CounterVec

	mu       sync.Mutex
	clients  map[uuid.UUID]*client
	families map[string]family
	series   int
}

// client is the state of one client instance.
type client struct {
	terms         terms
	asked, pushed time.Time // the times of its last accepted subscription request and push
	mayPush       bool      // it has fetched its subscription since its last push
	resubscribe   bool      // it was told to ask for its subscription again
	terminating   bool
	heard         time.Time
	expires       time.Time
	labels        []string // values of clientLabels
	series        map[string]series
}

// New returns a store without clients. now is its clock, which is time.Now except in tests.
func New(cfg Config, now func() time.Time) *Store {
	s := &Store{
		cfg: cfg, now: now, dropped: newDropped(),
		clients: map[uuid.UUID]*client{}, families: map[string]family{},
	}
	text := strings.Join(cfg.prefixes(), ",") + cfg.PushInterval.String()
	s.hash = crc32.Checksum([]byte(text), castagnoli)
	s.SetRules(nil)
	return s
}

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Config returns the configuration that was passed to [New].
func (s *Store) Config() Config { return s.cfg }

// Wanted reports whether the configuration or a rule subscribes to any metrics.
func (s *Store) Wanted() bool { return s.wanted.Load() }

// subscription is the id of a client's subscription if no rule matches it. It depends on
// nothing but the client and the configuration, so it is the same after a restart.
func (s *Store) subscription(id uuid.UUID) int32 {
	var hash [4]byte
	binary.BigEndian.PutUint32(hash[:], s.hash)
	return int32(crc32.Update(crc32.Checksum(id[:], castagnoli), castagnoli, hash[:]))
}

// Subscribe returns the subscription of the client instance id. If id is zero, it assigns a new one, which is
// in the result. It returns [ErrEarly] if the client has subscribed or pushed within its push interval, unless
// a push has since failed with [ErrSubscription] or [ErrCompression].
func (s *Store) Subscribe(id uuid.UUID, clientID string) (Subscription, error) {
	return s.SubscribePeer(id, clientID, Peer{})
}

// SubscribePeer is like [Store.Subscribe], but also takes the details of the client's connection, which a
// [Rule] can match.
func (s *Store) SubscribePeer(id uuid.UUID, clientID string, peer Peer) (Subscription, error) {
	for id == uuid.Nil || id == reserved {
		id = uuid.New()
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	c := s.client(id, clientID, now)
	s.match(c, id, clientID, peer)
	last := c.asked
	if c.pushed.After(last) {
		last = c.pushed
	}
	if now.Sub(last) < c.terms.interval && !c.resubscribe {
		return Subscription{}, ErrEarly
	}
	c.asked, c.mayPush, c.resubscribe = now, true, false
	s.touch(c, now)
	return Subscription{Client: id, ID: c.terms.id, Metrics: c.terms.prefixes, Interval: c.terms.interval}, nil
}

// Push holds the fields of a PushTelemetry request that [Store.Admit] needs, which are all but the metrics
// themselves.
type Push struct {
	Client       uuid.UUID
	ClientID     string
	Peer         Peer
	Subscription int32
	Terminating  bool
	Compression  int8
	Size         int // the size of the metrics in bytes, before decompression
}

// Admit decides whether to accept a push, before its data is decompressed. It returns nil, or the first of
// these errors that applies: [ErrID], [ErrTerminating], [ErrEarly], [ErrSubscription], [ErrCompression] and
// [ErrTooLarge].
//
// A client may push once in each interval. The first push after Subscribe and the final push, which has
// Terminating set, need not wait for the interval.
func (s *Store) Admit(p Push) error {
	if p.Client == uuid.Nil || p.Client == reserved {
		return ErrID
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.now()
	c := s.client(p.Client, p.ClientID, now)
	s.match(c, p.Client, p.ClientID, p.Peer)
	if c.terminating {
		return ErrTerminating
	}
	if c.mayPush || now.Sub(c.pushed) >= c.terms.interval {
		c.pushed, c.mayPush = now, false
	} else if !p.Terminating {
		return ErrEarly
	}
	s.touch(c, now)
	switch {
	case p.Subscription != c.terms.id:
		c.resubscribe = true
		return ErrSubscription
	case p.Compression < 0 || p.Compression > zstd:
		c.resubscribe = true
		return ErrCompression
	case p.Size > int(s.cfg.MaxBytes):
		return ErrTooLarge
	}
	if p.Terminating {
		c.terminating, c.expires = true, now.Add(linger)
	}
	return nil
}

// touch records a request from a client, which postpones its expiry.
func (s *Store) touch(c *client, now time.Time) {
	c.heard, c.expires = now, now.Add(remembered*max(c.terms.interval, s.cfg.PushInterval))
}

// client returns the state of a client, and creates it if necessary. At Config.MaxClients, a new client evicts
// the one that has been silent for longest.
func (s *Store) client(id uuid.UUID, clientID string, now time.Time) *client {
	if c, ok := s.clients[id]; ok && now.Before(c.expires) {
		return c
	}
	s.forget(id)
	if len(s.clients) >= s.cfg.MaxClients {
		s.expire(now)
	}
	for len(s.clients) >= s.cfg.MaxClients {
		s.forget(s.oldest())
	}
	c := &client{labels: clientLabelValues(clientID, id)}
	s.clients[id] = c
	s.touch(c, now)
	return c
}

// expire forgets the clients that have expired.
func (s *Store) expire(now time.Time) {
	for id, c := range s.clients {
		if !now.Before(c.expires) {
			s.forget(id)
		}
	}
}

// oldest returns the client that has been silent for longest.
func (s *Store) oldest() (oldest uuid.UUID) {
	var heard time.Time
	for id, c := range s.clients {
		if oldest == uuid.Nil || c.heard.Before(heard) {
			oldest, heard = id, c.heard
		}
	}
	return oldest
}

// forget drops a client, if it is there, with its series.
func (s *Store) forget(id uuid.UUID) {
	if c, ok := s.clients[id]; ok {
		for _, one := range c.series {
			s.release(one)
		}
		delete(s.clients, id)
	}
}
