package console

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/internal/viewer"
	"github.com/iggykafka/gateway/coordinator"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/internal/groups/failedjobs"
	"github.com/iggykafka/gateway/internal/protocol"
)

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
// both GET and POST. perform sends the request, whose authorization decides whether the user is permitted. report
// describes a success, on the page that it redirects to.
type action struct {
	menuItem
	load    func(context.Context, *http.Request, *actionPage) error
	perform func(*actionPage, context.Context, kmsg.Requestor) error
	report  reporter
}

// producePath is the one action whose result has a new form, for the next record.
const producePath = "produce"

// resetPath is offered only to a user who may read one of the group's topics.
const resetPath = "reset-offsets"

func allActions(topics topicActions, groups groupActions, records recordActions) []action {
	return []action{
		{menuItem{"create-topic", "Create a topic", "topics", kmsg.ACLOperationCreate}, topics.loadNewTopic, (*actionPage).createTopic, topics.reportCreated},
		{menuItem{producePath, "Produce a record", "topic", write}, records.loadProduce, (*actionPage).produce, records.reportStored},
		{menuItem{"send-again", "Send a record again", "topic", ofRecord}, records.loadResend, (*actionPage).resend, records.reportStored},
		{menuItem{"edit-configs", "Edit configs", "topic", kmsg.ACLOperationAlterConfigs}, topics.loadConfigs, topics.editConfigs, topics.reportConfigs},
		{menuItem{"add-partitions", "Add partitions", "topic", kmsg.ACLOperationAlter}, topics.loadTopic, (*actionPage).addPartitions, reportPartitions},
		{menuItem{"empty-topic", "Empty the topic", "topic", kmsg.ACLOperationDelete}, topics.loadEmpty, (*actionPage).emptyTopic, reportEmptied},
		{menuItem{"delete-topic", "Delete the topic", "topic", kmsg.ACLOperationDelete}, topics.loadDelete, (*actionPage).deleteTopic, topics.reportDeleted},
		{menuItem{resetPath, "Reset offsets", "group", read}, groups.loadReset, (*actionPage).resetOffsets, reportReset},
		{menuItem{"skip-record", "Skip a record", "group", ofRecord}, groups.loadSkip, (*actionPage).skipRecord, groups.reportSkipped},
		{menuItem{retryPath, "Retry failed jobs", "group", ofRecord}, groups.loadJobs(failedjobs.Retry), (*actionPage).changeJobs, reportJobs(failedjobs.Retry, "retried")},
		{menuItem{dropPath, "Drop failed jobs", "group", ofRecord}, groups.loadJobs(failedjobs.Drop), (*actionPage).changeJobs, reportJobs(failedjobs.Drop, "dropped")},
		{menuItem{"delete-group", "Delete the group", "group", kmsg.ACLOperationDelete}, groups.loadDelete, (*actionPage).deleteGroup, groups.reportDeleted},
	}
}

// actionPage is the data of an action's form and of its result. Each action fills in only the fields that it needs.
type actionPage struct {
	menuItem
	Name      string     // of the topic or group
	Form      url.Values // the fields as they were typed; a link can prefill them only from a stored record
	Submitted bool
	Off       []string
	// Token lets the form work once; see submissions.go.
	Token   string
	Basis   basis
	Problem error
	// outcome has the parameters of the URL that a success redirects to; see outcome.go.
	outcome url.Values
	// Done is the message of a success, and Next is the page that shows its effect. Repeated is set if the success
	// or the Problem is that of an earlier post of the form.
	Done     string
	Next     choice
	Repeated bool
	Saved    []configRow

	Topic   backend.Topic
	Configs topicConfigs
	Group   groupPage
	Reset   resetPlan
	Jobs    *jobPlan
	// DroppedJobs is how many failed jobs a deletion drops, or −1 if that is unknown.
	DroppedJobs int64
	// Source is the record that is sent again or edited, if there is one.
	Source  *sourceRecord
	Schemas topicSchemas
	// Obstacle is why the Source would be refused if its form were submitted as it is.
	Obstacle error
	// led has the topic's partition indexes, by the ID of the gateway that leads them.
	led map[int32][]int32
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
	return protocol.ErrorName(r.code) + ": " + r.message
}
func (r *refusal) Unwrap() error { return r.code }

func isAny(err error, causes ...error) bool {
	return slices.ContainsFunc(causes, func(cause error) bool { return errors.Is(err, cause) })
}

// Uncertain reports whether the action may have taken effect although it has failed.
func (p *actionPage) Uncertain() bool { return isUncertain(p.Problem) }

func isUncertain(err error) bool {
	return isAny(err, backend.ErrOutcomeUnknown, context.DeadlineExceeded, context.Canceled, kerr.RequestTimedOut, kerr.KafkaStorageError,
		kerr.UnknownServerError, kerr.NotLeaderForPartition, kerr.CoordinatorLoadInProgress, kerr.CoordinatorNotAvailable, kerr.NotCoordinator)
}

func (p *actionPage) status() int {
	switch {
	case len(p.Off) > 0, errors.As(p.Problem, new(*viewer.Denied)),
		isAny(p.Problem, kerr.TopicAuthorizationFailed, kerr.GroupAuthorizationFailed, kerr.ClusterAuthorizationFailed):
		return http.StatusForbidden
	case p.Problem == nil:
		return http.StatusOK
	case isAny(p.Problem, kerr.ThrottlingQuotaExceeded):
		return http.StatusTooManyRequests
	case p.Question() != nil, isAny(p.Problem, errFormUsed, errFormExpired, errOtherTopic, errGroupMoved, errJobsChanged, errNotOriginal, coordinator.ErrFailedJobs):
		return http.StatusConflict
	case p.Uncertain(), isAny(p.Problem, backend.ErrUnavailable), kerr.IsRetriable(p.Problem):
		return http.StatusServiceUnavailable
	}
	return http.StatusBadRequest
}
