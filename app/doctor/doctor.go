// Package doctor checks a setup from its clients' point of view, and reports problems with their
// remedies. It checks that the gateway responds, that its advertised address leads back to it,
// which settings can lose data, that clocks agree, and that the machine's limits fit the
// configuration.
//
// This package is for the doctor command of package app. It is not for plugins, and any Go name here may change.
//
// All checks are read-only.
package doctor

import (
	"context"
	"fmt"
	"io"
	"slices"
	"strings"
	"text/tabwriter"
	"time"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/internal/protocol"
)

// Setup describes what to check. Checks whose fields are unset are skipped.
type Setup struct {
	// Bootstrap are the clients' bootstrap addresses, as host:port. If it is empty, doctor uses the
	// local address of the listener that matches Connection.
	Bootstrap []string
	// Connection has the TLS settings and credentials with which doctor connects.
	Connection cli.Connection
	// Local is set if the other fields describe the gateway at Bootstrap, and that gateway runs or
	// would run on this machine.
	Local bool

	// Fault is the error that prevents building a gateway from the configuration, with one line for
	// each problem. It is nil if the configuration is valid.
	Fault error

	Listeners []Listener
	// ExpiryWarning is how long before its expiry a certificate causes a warning.
	ExpiryWarning time.Duration
	// Authorizer is set if an authorizer is enabled. Strangers is set if it may still grant
	// unauthenticated clients some access.
	Authorizer, Strangers bool
	// Storage is the backend: embedded, memory or iggy. Sync is storage.sync.
	Storage string
	Sync    bool
	// SizeLimit is a value of storage.size_limit, whose effect on the topics is shown even without Local.
	SizeLimit string
	// Forgets is set if the group coordinator deletes a group when its last member leaves.
	Forgets bool
	// Standby is set if another gateway can take over from this one (iggy.standby or
	// scale_out.enabled).
	Standby bool
	// Replica is set if the gateway has a replica.source.
	Replica bool
	// StateTopic is replica.state_topic, if that is known.
	StateTopic string
	// MaxConnections is the configured connection limit. Memory is the sum of all memory budgets, in
	// bytes.
	MaxConnections int
	Memory         int64
	// OtherFiles is the number of file descriptors needed besides those of client
	// connections; 0 means 4096.
	OtherFiles int
	// Admin is the address of the admin listener, as configured; "" for none.
	Admin string
	// AdminTLS is set if the admin listener serves HTTPS, and BasicAuth if it asks for passwords.
	AdminTLS, BasicAuth bool
	// SensitivePages is set if admin.sensitive_pages is true.
	SensitivePages bool
	// Files are the files whose permissions are checked.
	Files []File
	// Backend checks the settings of the storage server, such as Iggy. It is nil if there is none.
	Backend func(context.Context) []Finding
}

// Status is how serious a finding is.
type Status string

// The statuses. A setup with a Fail does not work, or loses data without a crash.
const (
	OK   Status = "ok"
	Note Status = "note"
	Warn Status = "warn"
	Fail Status = "fail"
)

// Finding is the result of one check.
type Finding struct {
	Check  string `json:"check"`
	Status Status `json:"status"`
	Text   string `json:"text"`
	Remedy string `json:"remedy,omitempty"`
}

// Report holds all findings.
type Report []Finding

// Healthy reports whether no check has failed.
func (r Report) Healthy() bool {
	return !slices.ContainsFunc(r, func(f Finding) bool { return f.Status == Fail })
}

// Text writes the report as a table.
func (r Report) Text(w io.Writer) error {
	columns := tabwriter.NewWriter(w, 0, 0, 2, ' ', 0)
	for _, f := range r {
		fmt.Fprintf(columns, "%s\t%s\t%s\n", strings.ToUpper(string(f.Status)), f.Check, cli.Printable(protocol.WithCurrentErrorNames(f.Text)))
		if f.Remedy != "" {
			fmt.Fprintf(columns, "\t\t→ %s\n", cli.Printable(f.Remedy))
		}
	}
	return columns.Flush()
}

// JSON writes the report as a JSON document.
func (r Report) JSON(w io.Writer) error {
	findings := []Finding{}
	for _, f := range r {
		f.Text = protocol.WithCurrentErrorNames(f.Text)
		findings = append(findings, f)
	}
	return cli.WriteJSON(w, struct {
		Healthy  bool      `json:"healthy"`
		Findings []Finding `json:"findings"`
	}{r.Healthy(), findings})
}

// requestTimeout limits each request to a server.
const requestTimeout = 5 * time.Second

// Examine runs all checks that apply to the setup.
func Examine(ctx context.Context, s Setup) Report {
	r := s.configuration()
	closed, isClosed := s.withoutListener(ctx)
	switch checked := s.listenerFor(); { // the listener that best matches the TLS and SASL flags
	case len(s.Bootstrap) > 0:
		r = append(r, s.clients(ctx)...)
	case isClosed:
		r = append(r, closed)
	case len(s.Listeners) > 0 && !s.Connection.Given() && !checked.fits(s.Connection):
		// The listener requires TLS or SASL, but the user has given no connection flags.
		r = append(append(r, s.checkPortOnly(ctx, checked)), s.localReplica(ctx)...)
	default:
		s.Bootstrap = []string{checked.dialAddress()}
		r = append(append(r, s.clients(ctx)...), s.uncheckedListeners(checked)...)
	}
	if s.Local {
		r = append(r, s.exposure()...)
		r = append(r, s.permissions()...)
		r = append(r, s.storage(ctx)...)
		r = append(r, s.standbys()...)
		r = append(r, s.machine()...)
		r = append(r, s.clock(ctx)...)
	}
	return r
}

// configuration reports each line of the configuration error, s.Fault, as a failure.
func (s Setup) configuration() (r Report) {
	if s.Fault == nil {
		return nil
	}
	for line := range strings.Lines(s.Fault.Error()) {
		r = append(r, found("configuration", Fail, strings.TrimSpace(line), "correct it; a gateway with this configuration does not start"))
	}
	return r
}

// ok returns the finding for a check that has passed.
func ok(check, format string, args ...any) Finding {
	return Finding{Check: check, Status: OK, Text: fmt.Sprintf(format, args...)}
}

// found returns a finding with the given status and remedy.
func found(check string, status Status, text, remedy string) Finding {
	return Finding{Check: check, Status: status, Text: text, Remedy: remedy}
}
