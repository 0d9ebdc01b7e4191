package faults

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"

	lru "github.com/hashicorp/golang-lru/v2"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/internal/requests"
	"github.com/iggykafka/gateway/internal/requests/errorresponse"
	"github.com/iggykafka/gateway/plugin"
)

// A request passes through the rules from the oldest to the newest, and then reaches the handler. If a rule fails the
// request, or some of its topics or partitions, the later rules do not see those.
//
// A fault must not reorder records. Say that an idempotent producer has the batches 1 and 2 in flight, and a rule delays
// or fails batch 1. A partition that does not know the producer yet accepts any sequence number, so it could store
// batch 2 first. Each kind of fault is kept from causing that:
//
//   - A delay holds up batch 2 too, because a connection's next request begins only once the previous one has reached
//     the store or has ended.
//   - A closed connection drops batch 2, because requests that have not begun never do.
//   - After an error code, handlers/produce/order.go refuses batch 2 until batch 1 has been retried. It runs outside all
//     middleware, and finds the failed batches by the topic names or IDs in the response.

const (
	// consoleListener is the listener name of the console's requests.
	consoleListener = "admin.console"
	// hangUpInterval is how often a delayed request checks that its client is still connected.
	hangUpInterval = 100 * time.Millisecond
)

// errDelayEnded means that the client has disconnected, or that the gateway is shutting down.
var errDelayEnded = errors.New("the connection ended during the delay")

// injector is the plugin's middleware.
type injector struct {
	list     *list
	store    backend.Topics
	sessions sessions
	withheld *withheldResults
}

func newMiddleware(l *list, store backend.Backend) plugin.Middleware {
	withheld, _ := lru.New[batchKey, kmsg.ProduceResponseTopicPartition](maxWithheld) // the size is valid
	return plugin.AroundAll(injector{list: l, store: store, sessions: newSessions(), withheld: withheld}.handle)
}

func (in injector) handle(ctx context.Context, call handler.Call, req kmsg.Request, next plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	if call.Listener.Internal || call.Listener.Name == consoleListener { // the gateway's own request
		return next(ctx)
	}
	x := exchange{store: in.store, withheld: in.withheld, call: call, sent: req, whole: req, next: next}
	if fetch, ok := req.(*kmsg.FetchRequest); ok && usesSession(fetch) {
		x.whole, x.next = in.sessions.follow(fetch, next)
	}
	if fetch, ok := req.(*kmsg.ShareFetchRequest); ok {
		x.whole, x.next = in.sessions.followShare(fetch, next)
	}
	if produce, ok := req.(*kmsg.ProduceRequest); ok && in.withheld.Len() > 0 {
		// The request may retry a batch that was stored although a rule reported an error; see stored.go.
		x.next = restoreWithheld(in.withheld, produce, next)
	}
	return x.apply(ctx, in.list.matching(func(a *AcceptedRule) bool { return a.rule.API == everyAPI || a.key == req.Key() }))
}

// exchange is one request on its way through the rules.
type exchange struct {
	store    backend.Topics
	withheld *withheldResults
	call     handler.Call
	// sent is the request that the handler gets, and whole the one that rules select by. They differ
	// only in a fetch or share session, where whole lists all partitions of the session.
	sent, whole kmsg.Request
	next        plugin.Next[kmsg.Response]
}

// apply passes the request through the rules, and then to the handler.
func (x exchange) apply(ctx context.Context, rules []*AcceptedRule) (kmsg.Response, error) {
	for i, a := range rules {
		if !a.active() {
			continue
		}
		topics, selected, err := x.selectedBy(ctx, a.rule)
		if err != nil {
			return nil, err
		}
		if selected && a.fires() {
			return x.fire(ctx, a, topics, func(ctx context.Context) (kmsg.Response, error) { return x.apply(ctx, rules[i+1:]) })
		}
	}
	return x.next(ctx)
}

// selectedBy reports whether a rule selects the request. If the rule has a topic, it also returns the
// name of each topic in the request.
func (x exchange) selectedBy(ctx context.Context, r Rule) (topics []string, selected bool, err error) {
	switch {
	case r.ClientID != "" && r.ClientID != x.call.ClientID:
		return nil, false, nil
	case r.Group != "" && !slices.Contains(groupsOf(x.whole), r.Group):
		return nil, false, nil
	case r.Topic == "", asksForAllTopics(x.whole):
		return nil, true, nil
	}
	topics, err = plugin.TopicNames(ctx, x.store, x.whole)
	if err != nil {
		return nil, false, err
	}
	taken, _ := r.split(x.whole, topics)
	return topics, topicsOf(taken).Len() > 0, nil
}

// fire does what a rule says. rest applies the remaining rules and the handler.
func (x exchange) fire(ctx context.Context, a *AcceptedRule, topics []string, rest plugin.Next[kmsg.Response]) (kmsg.Response, error) {
	if a.rule.After {
		return x.fireAfter(ctx, a, topics, rest)
	}
	// If the connection ends during the delay, the request is dropped, unless it has acks=0. Such a producer may
	// disconnect right after its last request, and never sends it again.
	if err := x.delay(ctx, a); err != nil && awaitsResponse(x.sent) {
		return nil, a.disconnect(err)
	}
	switch {
	case a.rule.Close:
		return nil, a.disconnect(errors.New("closed before the request was applied"))
	case a.code == nil:
		return rest(ctx)
	case a.key == kmsg.ShareFetch.Int16(), a.key == kmsg.ShareAcknowledge.Int16():
		return x.failShare(ctx, a)
	case !failsByTopic(x.sent):
		return x.errorResponse(ctx, a, x.sent)
	case a.rule.Topic != "" && asksForAllTopics(x.sent):
		return omitTopic(ctx, a.rule.Topic, rest)
	}
	resp, err := x.failTopics(ctx, a, topics, rest)
	if err == nil && !awaitsResponse(x.sent) { // as in Kafka, the only way to report the error
		return nil, a.disconnect(a.code)
	}
	return resp, err
}

// fireAfter lets the request be applied, and then delays, fails or loses its response.
func (x exchange) fireAfter(ctx context.Context, a *AcceptedRule, topics []string, rest plugin.Next[kmsg.Response]) (resp kmsg.Response, err error) {
	if a.code != nil {
		resp, err = x.failStored(ctx, a, topics, rest)
	} else {
		resp, err = rest(ctx)
	}
	if err != nil {
		return nil, err
	}
	_ = x.delay(ctx, a) // during a shutdown, the client still gets the response
	// With acks=0, closing the connection is the only way to report the rule's error.
	if a.rule.Close || a.code != nil && !awaitsResponse(x.sent) {
		return nil, a.disconnect(errors.New("closed after the request was applied"))
	}
	return resp, nil
}

// delay waits until the rule's delay has passed, or the rule is cleared.
func (x exchange) delay(ctx context.Context, a *AcceptedRule) error {
	if a.rule.Delay == 0 {
		return nil
	}
	ctx, end := x.call.Park(ctx) // a shutdown cancels it too
	defer end()
	passed := time.After(time.Duration(a.rule.Delay))
	for !requests.HungUp(ctx) {
		select {
		case <-passed:
			return nil
		case <-a.cleared:
			return nil
		case <-ctx.Done():
			return errDelayEnded
		case <-time.After(hangUpInterval):
		}
	}
	return errDelayEnded
}

// errorResponse fails all of req with the rule's error. If the response would not show it, the connection is closed.
func (x exchange) errorResponse(ctx context.Context, a *AcceptedRule, req kmsg.Request) (kmsg.Response, error) {
	resp, err := plugin.ErrorResponse[kmsg.Response](ctx, x.call, req, a.code, fmt.Sprintf("Injected by fault rule %d.", a.id))
	if err != nil {
		return nil, err
	}
	resp.SetVersion(req.GetVersion())
	if bytes.Equal(resp.AppendTo(nil), req.ResponseKind().AppendTo(nil)) {
		return nil, a.disconnect(errorresponse.ErrNoPlace)
	}
	return resp, nil
}

// failsWhole reports whether a response has an error at its top level, such as that of a session.
func failsWhole(resp kmsg.Response) bool {
	code := reflect.ValueOf(resp).Elem().FieldByName("ErrorCode")
	return code.IsValid() && code.Int() != 0
}

// disconnect returns an error that closes the connection, and that the server logs only at debug level.
func (a *AcceptedRule) disconnect(why error) error {
	return &handler.Refusal{Err: fmt.Errorf("fault rule %d: %w", a.id, why)}
}

func awaitsResponse(req kmsg.Request) bool {
	produce, ok := req.(*kmsg.ProduceRequest)
	return !ok || produce.Acks != 0
}
