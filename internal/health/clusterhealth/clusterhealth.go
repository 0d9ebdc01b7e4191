// Package clusterhealth examines a cluster as an ordinary Kafka client, and changes nothing.
//
// It presents the problems that the gateways list (see package problem), and adds what a client can find out by
// itself. Kafka lists no problems, so for it the report has only the client's own findings.
//
// A check is OK only if it has seen everything that it covers. If a refused permission or a timeout hides a part, the
// result is Unknown, which is not healthy.
package clusterhealth

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/internal/protocol"
	"github.com/iggykafka/gateway/internal/util/backoff"
)

// Status is the verdict of a Finding.
type Status string

// The statuses. Only Fail and Unknown are unhealthy.
const (
	OK      Status = "ok"
	Warn    Status = "warn"
	Fail    Status = "fail"
	Unknown Status = "unknown"
)

// The checks, in the order of a report.
const (
	gateways     = "gateways"
	partitions   = "partitions"
	transactions = "transactions"
	replica      = "replica"
)

var checks = []string{gateways, partitions, transactions, replica}

// Finding is one result of a check.
type Finding struct {
	Check  string `json:"check"`
	Status Status `json:"status"`
	// Subject is a gateway, a partition or a topic. It is empty if the finding is about all.
	Subject string `json:"subject"`
	Message string `json:"message"`
	// Since and Remedy are set for a problem that a gateway lists.
	Since  time.Time `json:"since,omitzero"`
	Remedy string    `json:"remedy,omitempty"`
}

// Unhealthy reports whether something is wrong, or could not be checked.
func (f Finding) Unhealthy() bool { return f.Status == Fail || f.Status == Unknown }

// Report has at least one finding for each check.
type Report struct {
	Time     time.Time `json:"time"`
	Healthy  bool      `json:"healthy"`
	Findings []Finding `json:"findings"`
	// Addresses are those of the gateways that responded.
	Addresses []string `json:"-"`
}

// Unreachable returns the report on a cluster that cannot be asked. Each line of err is a finding.
func Unreachable(err error) Report {
	r := Report{Time: time.Now()}
	for message := range strings.SplitSeq(err.Error(), "\n") {
		r.Findings = append(r.Findings, Finding{Check: gateways, Status: Fail, Message: message})
	}
	for _, check := range checks[1:] {
		r.Findings = append(r.Findings, Finding{Check: check, Status: Unknown, Message: "no gateway can be asked"})
	}
	return r
}

// moveTime is how long a partition may take to reach a new leader before it counts as not served.
const moveTime = time.Second

// Check examines the cluster of a client that has connected to its first seed. Each request may take
// requestTimeout, so that a gateway that hangs does not keep the others from being checked.
func Check(ctx context.Context, client *kgo.Client, requestTimeout time.Duration) Report {
	// If a partition may only be changing its leader, the cluster is examined once more after moveTime.
	for again := false; ; again = true {
		e := &examination{client: client, timeout: requestTimeout}
		if err := e.run(ctx); err != nil {
			_ = e.listProblems(ctx, e.seed()) // they may be why it fails
			r := Unreachable(err)
			r.Findings = append(r.Findings, e.findings...)
			return r
		}
		if again || !e.moving || backoff.Sleep(ctx, moveTime) != nil {
			return e.report()
		}
	}
}

// examination is one pass over a cluster.
type examination struct {
	client  *kgo.Client
	timeout time.Duration

	mu        sync.Mutex
	findings  []Finding
	summary   map[string]string // the message of each check if it finds nothing
	up        map[int32]string  // the addresses of the gateways that responded, by ID
	stored    map[string]bool   // the topics on those gateways, whether or not the user may see them
	explained map[string]bool   // the subjects for which a gateway lists a problem
	unserved  bool              // a partition with such a problem does not return its offsets
	held      []partition       // the partitions in which a transaction is open
	moving    bool              // a partition may only be changing its leader

	storageListed map[int32]bool // the gateways that list a problem of their storage
}

func (e *examination) run(ctx context.Context) error {
	e.summary, e.up, e.stored = map[string]string{}, map[int32]string{}, map[string]bool{}
	e.explained = map[string]bool{}
	e.storageListed = map[int32]bool{}
	before, err := e.metadata(ctx)
	if err != nil {
		return err
	}
	e.checkGateways(ctx, before)
	e.checkPartitions(ctx, before)
	e.checkTransactions(ctx)
	e.checkReplica(ctx, before)
	return nil
}

func (e *examination) metadata(ctx context.Context) (*kmsg.MetadataResponse, error) {
	resp, err := kmsg.NewPtrMetadataRequest().RequestWith(ctx, e.seed())
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(resp.Topics, func(t kmsg.MetadataResponseTopic) bool { return t.Topic == nil }) {
		return nil, errors.New("the metadata has a topic without a name")
	}
	return resp, kerr.ErrorForCode(resp.ErrorCode)
}

// timed is a broker whose requests have a timeout.
type timed struct {
	broker  *kgo.Broker
	timeout time.Duration
}

func (t timed) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	ctx, cancel := context.WithTimeout(ctx, t.timeout)
	defer cancel()
	resp, err := t.broker.Request(ctx, req)
	if err != nil && ctx.Err() != nil {
		err = errNoResponse
	}
	return resp, err
}

var errNoResponse = errors.New("no response in time (--timeout)")

func (e *examination) seed() timed { return timed{e.client.SeedBrokers()[0], e.timeout} }

func (e *examination) gateway(id int32) timed { return timed{e.client.Broker(int(id)), e.timeout} }

// add records a finding. One without a subject is recorded only once, although several gateways may cause it.
func (e *examination) add(check string, status Status, subject, format string, args ...any) {
	e.mu.Lock()
	defer e.mu.Unlock()
	f := Finding{Check: check, Status: status, Subject: subject, Message: fmt.Sprintf(format, args...)}
	if subject != "" || !slices.Contains(e.findings, f) {
		e.findings = append(e.findings, f)
	}
}

// denied reports whether an error is a refused permission.
func denied(err error) bool {
	code, ok := errors.AsType[*kerr.Error](err)
	return ok && strings.HasSuffix(code.Message, "_AUTHORIZATION_FAILED")
}

// brief leaves out the generic description of an error code, and the ports of a connection.
func brief(err error) string {
	if code, ok := errors.AsType[*kerr.Error](err); ok {
		return protocol.ErrorName(code)
	}
	if op, ok := errors.AsType[*net.OpError](err); ok {
		return op.Err.Error()
	}
	if errors.Is(err, io.EOF) {
		return "the connection was closed"
	}
	return err.Error()
}

func (e *examination) report() Report {
	r := Report{Time: time.Now(), Healthy: !slices.ContainsFunc(e.findings, Finding.Unhealthy), Findings: e.findings}
	for _, check := range checks {
		if !slices.ContainsFunc(e.findings, func(f Finding) bool { return f.Check == check && f.Unhealthy() }) {
			r.Findings = append(r.Findings, Finding{Check: check, Status: OK, Message: e.summary[check]})
		}
	}
	slices.SortFunc(r.Findings, func(a, b Finding) int {
		return cmp.Or(slices.Index(checks, a.Check)-slices.Index(checks, b.Check), strings.Compare(a.Subject, b.Subject), strings.Compare(a.Message, b.Message))
	})
	for _, address := range e.up {
		r.Addresses = append(r.Addresses, address)
	}
	return r
}
