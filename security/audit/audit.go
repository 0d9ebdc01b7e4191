// Package audit logs security events: administrative changes, failed authentications,
// operations that an authorizer denied, and connections that were rejected
// before their first request was served. Each event is one line of the logger
// "audit". An authentication whose credentials could not be checked is logged
// too. It is not counted as a failure, so that an outage of the service that
// verifies passwords does not look like a brute-force attack.
//
// This package is for programs that list their modules themselves, instead of gateway.Security(). Only [Module],
// [Config] and the names that the manual shows are promised to stay.
//
// Clients control how often these events occur, and much of their content. Lines
// are therefore rate limited, per event type and per IP address. Changes that
// may have taken effect are always logged. Strings from clients are truncated,
// and unprintable characters are escaped.
package audit

import (
	"errors"
	"fmt"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/protocol"
)

// Audit implements security.Audit with a logger.
type Audit struct {
	log                         *zap.Logger
	logins, denied, connections *lineLimiter // one rate limiter for each event type
	refusedChanges              *lineLimiter
	refusedLogins               *prometheus.CounterVec
	deniedOperations            *prometheus.CounterVec
}

var _ security.Audit = (*Audit)(nil)

// New returns an Audit that writes to log. A nil reg registers no metrics.
func New(cfg Config, log *zap.Logger, reg prometheus.Registerer) (*Audit, error) {
	if err := cfg.Validate(); err != nil {
		return nil, err
	}
	if !cfg.Enabled {
		log = zap.NewNop()
	}
	counter := func(name, help, label string) *prometheus.CounterVec {
		return prometheus.NewCounterVec(prometheus.CounterOpts{Namespace: "kafka_gateway", Name: name, Help: help}, []string{label})
	}
	suppressed := counter("audit_lines_left_out_total", "Audit log lines suppressed by rate limiting, by event type.", "kind")
	a := &Audit{
		log:              log.Named("audit"),
		logins:           newLineLimiter(cfg, suppressed.WithLabelValues("login")),
		denied:           newLineLimiter(cfg, suppressed.WithLabelValues("operation")),
		connections:      newLineLimiter(cfg, suppressed.WithLabelValues("connection")),
		refusedChanges:   newLineLimiter(cfg, suppressed.WithLabelValues("change")),
		refusedLogins:    counter("refused_logins_total", "Failed authentications, by SASL mechanism.", "mechanism"),
		deniedOperations: counter("denied_operations_total", "Operations that the authorizer denied, by API.", "api"),
	}
	if reg == nil {
		return a, nil
	}
	if err := errors.Join(reg.Register(suppressed), reg.Register(a.refusedLogins), reg.Register(a.deniedOperations)); err != nil {
		return nil, fmt.Errorf("register audit metrics: %w", err)
	}
	return a, nil
}

// LoginRefused implements security.Audit. It records a failed authentication.
// If reason matches security.ErrUnavailable, the credentials could not be
// checked. mechanism is safe as a metric label: core/sasl passes only the name
// of a registered mechanism, or "unknown".
func (a *Audit) LoginRefused(who security.Requester, mechanism, user string, reason error) {
	message := "a login could not be checked"
	if !errors.Is(reason, security.ErrUnavailable) {
		message = "a login was refused"
		a.refusedLogins.WithLabelValues(mechanism).Inc()
	}
	// If the rate limiter has suppressed earlier lines, fields starts with their number.
	fields, ok := a.logins.allow(who.Host)
	if !ok {
		return
	}
	a.log.Info(message, append(fields,
		clientText("mechanism", mechanism), clientText("user", user), reasonField(reason),
		zap.String("listener", who.Listener), clientText("host", who.Host), clientText("client_id", who.ClientID))...)
}

// Denied implements security.Audit.
func (a *Audit) Denied(who security.Requester, api kmsg.Key, op kmsg.ACLOperation, resource security.Resource) {
	a.deniedOperations.WithLabelValues(protocol.APIName(api.Int16())).Inc()
	fields, ok := a.denied.allow(who.Host)
	if !ok {
		return
	}
	a.log.Info("an operation was denied", append(fields,
		clientText("principal", who.Principal.String()), zap.Stringer("operation", op),
		zap.Stringer("resource_type", resource.Type), clientText("resource", resource.Name), zap.String("api", protocol.APIName(api.Int16())),
		zap.String("listener", who.Listener), clientText("host", who.Host), clientText("client_id", who.ClientID))...)
}

// ConnectionRefused implements security.Audit.
func (a *Audit) ConnectionRefused(who security.Requester, reason error) {
	fields, ok := a.connections.allow(who.Host)
	if !ok {
		return
	}
	if who.ClientID != "" { // most connections are rejected before they send a client ID
		fields = append(fields, clientText("client_id", who.ClientID))
	}
	a.log.Info("a connection was refused", append(fields,
		reasonField(reason), zap.String("listener", who.Listener), clientText("host", who.Host))...)
}

// Changed implements security.Audit. It records an administrative change. Only the lines
// about rejected changes are rate limited.
func (a *Audit) Changed(who security.Requester, api kmsg.Key, c security.Change) {
	var fields []zap.Field
	if c.Outcome == security.ChangeRefused {
		var ok bool
		if fields, ok = a.refusedChanges.allow(who.Host); !ok {
			return
		}
	}
	a.log.Info("a change was requested", append(fields,
		clientText("principal", who.Principal.String()), zap.String("api", protocol.APIName(api.Int16())),
		zap.String("resource_type", c.ResourceType), clientText("resource", c.Resource), list("details", c.Details, sanitize),
		zap.String("outcome", string(c.Outcome)), list("errors", c.Errors, func(code int16) string { return protocol.ErrorName(kerr.TypedErrorForCode(code)) }),
		zap.String("listener", who.Listener), clientText("host", who.Host), clientText("client_id", who.ClientID))...)
}

// Imported records that a client imports records into a mirror, a read-only copy of another
// cluster's topic. Such lines are not rate limited, because only a client that may alter the
// cluster can cause them.
func (a *Audit) Imported(who security.Requester, topic, source string) {
	a.log.Info("records are being imported",
		clientText("principal", who.Principal.String()), clientText("topic", topic), clientText("source", source),
		zap.String("listener", who.Listener), clientText("host", who.Host), clientText("client_id", who.ClientID))
}

// Exported records that a client was given the SCRAM credentials of all users, or why it was not. Only
// the lines about refusals are rate limited.
func (a *Audit) Exported(who security.Requester, users int, refusal string) {
	message, fields := "credentials were exported", []zap.Field{zap.Int("users", users)}
	if refusal != "" {
		limited, ok := a.denied.allow(who.Host)
		if !ok {
			return
		}
		message, fields = "an export of credentials was refused", append(limited, clientText("reason", refusal))
	}
	a.log.Info(message, append(fields, clientText("principal", who.Principal.String()),
		zap.String("listener", who.Listener), clientText("host", who.Host), clientText("client_id", who.ClientID))...)
}

// reasonField returns the log field "reason", or no field if reason is nil.
func reasonField(reason error) zap.Field {
	if reason == nil {
		return zap.Skip()
	}
	return clientText("reason", reason.Error())
}
