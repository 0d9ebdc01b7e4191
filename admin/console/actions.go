package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/userclient"
	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/internal/protocol"
)

// maxForm is the size of a submitted form, in bytes. It fits a record of 1 MiB in URL encoding.
const maxForm = 4 << 20

// Actions lets the console change topics and groups. With the zero value, it is read-only.
type Actions struct {
	// Off returns the reasons why actions are off, or none if they are on.
	Off func() []string
	// Client sends a request as the user of its context.
	Client kmsg.Requestor
}

func (a Actions) reasonsOff() []string {
	if a.Off == nil {
		return []string{"The program that serves the console has not enabled actions."}
	}
	return a.Off()
}

// action is a form, and the Kafka request that submitting it sends. load reads what the form shows, and runs for
// both GET and POST. perform sends the request, whose authorization decides whether the user is permitted.
type action struct {
	menuItem
	load    func(context.Context, *http.Request, *actionPage) error
	perform func(*actionPage, context.Context, kmsg.Requestor) error
}

func allActions(topics topicActions, groups groupActions, records recordActions) []action {
	return []action{
		{menuItem{"create-topic", "Create a topic", "topics", kmsg.ACLOperationCreate}, topics.loadNewTopic, (*actionPage).createTopic},
		{menuItem{"produce", "Produce a record", "topic", write}, records.loadProduce, (*actionPage).produce},
		{menuItem{"send-again", "Send a record again", "topic", ofRecord}, records.loadResend, (*actionPage).resend},
		{menuItem{"edit-configs", "Edit configs", "topic", kmsg.ACLOperationAlterConfigs}, topics.loadConfigs, (*actionPage).editConfigs},
		{menuItem{"add-partitions", "Add partitions", "topic", kmsg.ACLOperationAlter}, topics.loadTopic, (*actionPage).addPartitions},
		{menuItem{"empty-topic", "Empty the topic", "topic", kmsg.ACLOperationDelete}, topics.loadEmpty, (*actionPage).emptyTopic},
		{menuItem{"delete-topic", "Delete the topic", "topic", kmsg.ACLOperationDelete}, topics.loadTopic, (*actionPage).deleteTopic},
		{menuItem{"reset-offsets", "Reset offsets", "group", read}, groups.loadReset, (*actionPage).resetOffsets},
		{menuItem{"skip-record", "Skip a record", "group", ofRecord}, groups.loadSkip, (*actionPage).skipRecord},
		{menuItem{"delete-group", "Delete the group", "group", kmsg.ACLOperationDelete}, groups.loadGroup, (*actionPage).deleteGroup},
	}
}

// actionPage is the data of an action's form and of its result. Each action fills in only the fields that it needs.
type actionPage struct {
	menuItem
	Name      string     // of the topic or group
	Form      url.Values // the fields as they were typed; a link can prefill them only from a stored record
	Submitted bool
	Off       []string
	// Done is the message of a success, and Next is the page that shows its effect. An action may set them before it
	// knows its result, so both are ignored if there is a Problem.
	Done    string
	Next    choice
	Problem error
	// outcome takes the place of Done for an action that must not be repeated; see outcome.go.
	outcome url.Values

	Topic   backend.Topic
	Configs topicConfigs
	Group   groupPage
	Reset   resetPlan
	// Source is the record that is sent again or edited, if there is one.
	Source  *sourceRecord
	Schemas topicSchemas
	// Obstacle is why the Source would be refused if its form were submitted as it is.
	Obstacle error
	// led has the topic's partition indexes, by the ID of the gateway that leads them.
	led map[int32][]int32
}

// form builds an action's form and, for a POST, performs it. Nothing else uses the client.
func (a Actions) form(act action) builder {
	return func(ctx context.Context, r *http.Request) (any, error) {
		r.Body = http.MaxBytesReader(nil, r.Body, maxForm)
		unreadable := r.ParseForm()
		p := &actionPage{menuItem: act.menuItem, Name: r.URL.Query().Get("name"), Form: r.PostForm, Submitted: r.Method == http.MethodPost}
		p.Off = a.reasonsOff()
		if len(p.Off) > 0 {
			return p, nil
		}
		if err := act.load(ctx, r, p); err != nil {
			return nil, err
		}
		if unreadable != nil {
			p.Problem = fmt.Errorf("the form cannot be read: %w", unreadable)
		} else if p.Submitted && p.Problem == nil {
			ctx, cancel := context.WithTimeout(asUser(r), userclient.Timeout) // longer than that of a page
			defer cancel()
			p.Problem = act.perform(p, ctx, a.Client)
		}
		if p.Problem == nil && p.outcome != nil {
			return redirect(linkWith(p.Path, p.outcome, "name", p.Name)), nil
		}
		return p, nil
	}
}

// asUser returns the request's context. Without a login, its user is anonymous.
func asUser(r *http.Request) context.Context {
	if viewer.From(r.Context()) != nil {
		return r.Context()
	}
	host, _, _ := net.SplitHostPort(r.RemoteAddr)
	return viewer.Policy{}.With(r.Context(), security.Requester{Principal: security.Anonymous, Host: host, Listener: viewer.Listener, ClientID: viewer.Listener})
}

// confirm checks that the user has typed the name of what is to be deleted.
func (p *actionPage) confirm() error {
	if !p.Form.Has("confirm") || p.Form.Get("confirm") != p.Name {
		return errors.New("the name does not match, so nothing was deleted")
	}
	return nil
}

// errNoResult is for a response that does not mention what was requested.
var errNoResult = fmt.Errorf("%w: the response has no result", backend.ErrOutcomeUnknown)

// resultOf returns the error of the first result in a response.
func resultOf[Result any](results []Result, fields func(Result) (code int16, message *string)) error {
	if len(results) == 0 {
		return errNoResult
	}
	return kafkaError(fields(results[0]))
}

// tally counts the partitions in which an action has succeeded, and keeps the first failure.
type tally struct {
	done    int
	failure error
}

func (t *tally) add(topic string, index int32, err error) {
	if err == nil {
		t.done++
	}
	t.failure = cmp.Or(t.failure, inPartition(topic, index, err))
}

// check fails unless all partitions are done. verb says what was done to them.
func (t *tally) check(partitions int, verb string) error {
	switch failure := cmp.Or(t.failure, errNoResult); {
	case t.done >= partitions:
		return nil
	case t.done > 0:
		return fmt.Errorf("only %d of %d partitions were %s; %w", t.done, partitions, verb, failure)
	default:
		return failure
	}
}

func inPartition(topic string, index int32, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%s/%d: %w", topic, index, err)
}

func kafkaError(code int16, message *string) error {
	if code == 0 {
		return nil
	}
	cause := kerr.TypedErrorForCode(code)
	return &refusal{cause, cmp.Or(*cmp.Or(message, new("")), cause.Description)}
}

// refusal is an error code in a response, with the response's own message if it has one.
type refusal struct {
	code    *kerr.Error
	message string
}

func (r *refusal) Error() string {
	return protocol.WithCurrentErrorNames(r.code.Message) + ": " + r.message
}
func (r *refusal) Unwrap() error { return r.code }

func (p *actionPage) failedWith(causes ...error) bool {
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(p.Problem, cause) })
}

// Uncertain reports whether the action may have taken effect although it has failed.
func (p *actionPage) Uncertain() bool {
	return p.failedWith(backend.ErrOutcomeUnknown, context.DeadlineExceeded, context.Canceled, kerr.RequestTimedOut, kerr.KafkaStorageError,
		kerr.UnknownServerError, kerr.NotLeaderForPartition, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator)
}

func (p *actionPage) status() int {
	switch {
	case len(p.Off) > 0, errors.As(p.Problem, new(*viewer.Denied)),
		p.failedWith(kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed):
		return http.StatusForbidden
	case p.Problem == nil:
		return http.StatusOK
	case p.failedWith(kerr.ThrottlingQuotaExceeded):
		return http.StatusTooManyRequests
	case p.Uncertain(), p.failedWith(backend.ErrUnavailable), kerr.IsRetriable(p.Problem):
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}
