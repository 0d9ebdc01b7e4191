package telemetry

import (
	"encoding/base64"
	"fmt"
	"hash/crc32"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/iggykafka/gateway/core/handler"
)

// Selectors returns the properties of a client that a [Rule] can match.
func Selectors() []string {
	return []string{
		"client_instance_id", "client_id", "client_software_name", "client_software_version", "client_source_address", "client_source_port",
	}
}

// Rule is a client metrics subscription: it asks the clients that it matches for metrics.
type Rule struct {
	// Metrics has the syntax of Config.Metrics.
	Metrics  string
	Interval time.Duration
	// Match holds patterns by selector. A client must match all of them.
	Match map[string]*regexp.Regexp
}

// Peer holds the properties of a client that a [Rule] can match, other than its IDs.
type Peer struct {
	handler.Peer
	Address string
}

// PeerOf returns the client of a call.
func PeerOf(call handler.Call) Peer {
	p := Peer{Address: strings.TrimPrefix(call.Host, "/")}
	if call.Peer != nil {
		p.Peer = *call.Peer
	}
	return p
}

// terms is one client's effective subscription: that of Config, combined with every Rule that matches the client. It
// has the metrics of all of them, and the shortest interval.
type terms struct {
	rules    *[]Rule // the rules from which these terms were computed
	prefixes []string
	interval time.Duration
	id       int32 // the subscription ID, which changes with the terms
}

// SetRules replaces the subscriptions that apply in addition to the one in Config. A client
// whose terms change gets ErrSubscription for its next push, and subscribes again.
func (s *Store) SetRules(rules []Rule) {
	s.rules.Store(&rules)
	s.wanted.Store(len(s.cfg.prefixes()) > 0 || slices.ContainsFunc(rules, func(r Rule) bool { return len(prefixesOf(r.Metrics)) > 0 }))
}

// match computes a client's terms if the rules have changed; mu is held.
func (s *Store) match(c *client, id uuid.UUID, clientID string, peer Peer) {
	rules := s.rules.Load()
	if c.terms.rules == rules {
		return
	}
	values := []string{
		base64.RawURLEncoding.EncodeToString(id[:]), clientID[:min(len(clientID), maxClientID)],
		peer.SoftwareName, peer.SoftwareVersion, peer.Address, strconv.Itoa(peer.Port),
	}
	t := terms{rules: rules, prefixes: s.cfg.prefixes(), interval: s.cfg.PushInterval, id: s.subscription(id)}
	matched := false
	for _, r := range *rules {
		if r.matches(values) {
			matched = true
			t.interval = min(t.interval, r.Interval)
			t.prefixes = append(t.prefixes, prefixesOf(r.Metrics)...)
		}
	}
	if matched {
		slices.Sort(t.prefixes)
		t.prefixes = slices.Compact(t.prefixes)
		if slices.Contains(t.prefixes, "") { // all metrics
			t.prefixes = []string{""}
		}
		t.id ^= int32(crc32.Checksum(fmt.Appendf(nil, "%q %v", t.prefixes, t.interval), castagnoli))
	}
	if c.terms.rules != nil && c.terms.id != t.id {
		c.mayPush, c.resubscribe = true, true // the old interval no longer throttles it
	}
	c.terms = t
}

// matches reports whether the rule applies to a client, whose values are given in the order of Selectors.
func (r Rule) matches(values []string) bool {
	for i, selector := range Selectors() {
		if pattern := r.Match[selector]; pattern != nil && !pattern.MatchString(values[i]) {
			return false
		}
	}
	return true
}

// prefixesOf returns the metrics that a client was asked for.
func (s *Store) prefixesOf(id uuid.UUID) []string {
	s.mu.Lock()
	defer s.mu.Unlock()
	if c := s.clients[id]; c != nil {
		return c.terms.prefixes
	}
	return s.cfg.prefixes()
}
