// Package inspect has the checks that doctor, and a starting gateway, run against an Iggy server. They
// cover what a client can see of the server's configuration and topics, and what the journal stores.
//
// Each finding is one line: what loses data or does not work, a semicolon, and what to do. A check
// reports no problem that it cannot be certain of.
package inspect

import (
	"context"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"

	ierror "github.com/apache/iggy/foreign/go/errors"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/catalog"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
)

// Timeout limits all checks of one server together.
const Timeout = 30 * time.Second

// Finding is the result of a check.
type Finding struct {
	// Fatal is true if the gateway does not start.
	Fatal bool
	// Serious is true if data can be lost, or something does not work.
	Serious bool
	Text    string
	Fields  []zap.Field
}

// Inspector runs checks against one server.
type Inspector struct {
	Server         driver.Driver
	Client         driver.Config
	Names          catalog.Names
	InternalStream string
	// Durability is what the configuration asks for.
	Durability driver.Durability
	Rewriting  catalog.Rewriting
	Report     func(Finding)
	// UsesToken is true if the gateway authenticates with a token, whose user need not be Client.Username.
	UsesToken bool
}

func (i Inspector) warn(text string, fields ...zap.Field) {
	i.Report(Finding{Serious: true, Text: text, Fields: fields})
}

func (i Inspector) note(text string, fields ...zap.Field) {
	i.Report(Finding{Text: text, Fields: fields})
}

// ownUser returns a field that identifies the gateway's user.
func (i Inspector) ownUser() zap.Field {
	if i.UsesToken {
		return zap.String("user", "of the gateway's token")
	}
	return zap.String("user", i.Client.Username)
}

// CheckServer checks the server's version, and the permission to read it. It reports no other error of that request.
func (i Inspector) CheckServer(ctx context.Context) {
	tested := i.Server.Capabilities().TestedVersions
	stats, err := i.Server.Stats(ctx)
	switch {
	case driver.Code(err) == ierror.UnauthorizedCode:
		i.warn("the user may not read server information, so a crashed gateway is replaced only after its whole lease, and a server before 0.10 may execute a lost request late; give it the permission read_servers",
			i.ownUser())
	case err == nil && !slices.Contains(tested, stats.IggyServerVersion):
		i.warn("the gateway has not been run against this version of Iggy; check it with doctor --self-test, and read docs/reference/tested.md before you rely on it",
			zap.String("version", stats.IggyServerVersion), zap.String("made_for", strings.Join(tested, ", ")))
	}
}

// CheckUsers checks the permission to read users and their permissions.
func (i Inspector) CheckUsers(ctx context.Context) {
	switch _, err := i.Server.ListUsers(ctx); {
	case driver.Code(err) == ierror.UnauthorizedCode:
		i.Report(Finding{Fatal: true, Serious: true, Fields: []zap.Field{i.ownUser()},
			Text: "the user may not read users, so that the gateway does not start with authorization.authorizer: iggy; give it the permission read_users"})
	case err != nil:
		i.note("the gateway cannot see whether its user may read users, which authorization.authorizer: iggy needs; check again when the Iggy server responds", zap.Error(err))
	}
}

// CheckAddress warns of plaintext connections to a public address.
func (i Inspector) CheckAddress(ctx context.Context) {
	if i.Client.TLS.Enabled {
		return
	}
	addresses := i.Client.Addresses()
	for _, n := range i.nodes() {
		addresses = append(addresses, n.Address)
	}
	for _, address := range addresses {
		host, _, err := net.SplitHostPort(address)
		if err != nil {
			continue
		}
		ips, _ := net.DefaultResolver.LookupNetIP(ctx, "ip", host) // an unknown name is no finding
		if n := slices.IndexFunc(ips, isPublic); n >= 0 {
			i.warn("the connection to Iggy is not encrypted and its address is public; set iggy.tls.enabled",
				zap.String("address", address), zap.Stringer("ip", ips[n]))
			return
		}
	}
}

func isPublic(ip netip.Addr) bool {
	ip = ip.Unmap()
	return !ip.IsLoopback() && !ip.IsPrivate() && !ip.IsLinkLocalUnicast() && !ip.IsUnspecified()
}

// CheckRetention checks the retention of topics.
func (i Inspector) CheckRetention(topics []*catalog.Topic) {
	limited := false
	var unmanaged []string
	for _, t := range topics {
		if t.Retention.MaxSize == 0 && i.Server.Capabilities().RetentionFaults {
			i.warn("a topic was created with the server's default size, which Iggy reads as 0 after a restart: its cleaner deletes all but the last segment of each partition; set retention.bytes of the topic, -1 for no limit",
				zap.String("topic", t.Info.Name))
		}
		if !t.Managed {
			unmanaged = append(unmanaged, t.Info.Name)
		}
		limited = limited || catalog.RetentionMs(t.Retention) != -1 || catalog.RetentionBytes(t.Retention, 1) != -1
	}
	i.noteUnmanaged(unmanaged)
	if limited && i.Server.Capabilities().RetentionFaults {
		i.note("some topics have retention; Iggy frees their disk space in whole segments, and only if data_maintenance.messages.cleaner_enabled is true, which the gateway cannot see")
	}
}
