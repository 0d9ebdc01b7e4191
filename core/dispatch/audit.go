package dispatch

import (
	"context"
	"sync/atomic"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/dispatch/internal/changes"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
)

// Audits reports whether the dispatcher records the requests of an API in the audit log, as
// administrative changes.
func (t *Table) Audits(key int16) bool {
	e, ok := t.entries[key]
	return ok && changes.Audited(e.NewRequest())
}

// serveAudited serves an admin request and records its changes. It does so even if the handler
// fails or panics, because otherwise a client could hide a change by disconnecting.
func (r *route) serveAudited(ctx context.Context, call handler.Call, req kmsg.Request) (resp kmsg.Response, err error) {
	// Middleware may modify the request, so the requested changes are listed first.
	requested, err := changes.Requested(req, func(bytes int64) error { return call.Reserve(ctx, bytes) })
	if err != nil {
		return nil, err
	}
	access := &watchedAccess{Access: call.Access}
	if call.Access != nil {
		call.Access = access
	}
	defer func() {
		key := kmsg.Key(r.spec.Key)
		for c := range requested.Outcomes(resp) {
			if c.Outcome == security.ChangeUnknown && call.Access != nil && !access.granted.Load() {
				// The outcome is unknown, but no authorization check has allowed the client a change, so
				// nothing has changed. The audit log limits the rate of refused changes, which keeps
				// such a client from flooding it.
				c.Outcome = security.ChangeRefused
			}
			// Kafka Streams deletes records all the time, so a successful DeleteRecords is logged
			// only once for each connection and topic. Peer.First reports whether its argument is
			// new on this connection.
			if key != kmsg.DeleteRecords || c.Outcome != security.ChangeMade || call.Peer.First("delete records "+c.Resource) {
				call.AuditChange(key, c)
			}
		}
	}()
	return r.serve(ctx, call, req)
}

// watchedAccess wraps a request's authorization checks. It sets granted once the client is allowed
// an operation other than describing a resource.
type watchedAccess struct {
	handler.Access
	granted atomic.Bool
}

// Authorize implements handler.Access. quiet keeps a denial out of the audit log.
func (w *watchedAccess) Authorize(ctx context.Context, op kmsg.ACLOperation, on security.Resource, quiet bool) bool {
	ok := w.Access.Authorize(ctx, op, on, quiet)
	if ok && op != kmsg.ACLOperationDescribe && op != kmsg.ACLOperationDescribeConfigs {
		w.granted.Store(true)
	}
	return ok
}
