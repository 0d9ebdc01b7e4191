// Package alteruserscramcredentials handles AlterUserScramCredentials (key 51), version 0: it
// sets and deletes users' SCRAM credentials.
//
// KIP-554. The client sends a salted password. From it, the handler derives the keys that a
// server needs. The salted password is not stored.
package alteruserscramcredentials

import (
	"context"
	"unicode/utf8"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/errcode"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/core/topicadmin"
)

// New returns the handler. If users is nil, the API is not advertised and every change is
// rejected. A malformed request closes the connection, because error codes are per user.
func New(users security.ScramCredentials) handler.Handler {
	return handler.For(0, 0, handler.CloseConnection, alterer{users}.alter,
		handler.RunsOn(handler.Controller), handler.FailsWith(fail),
		handler.Authorizes(topicadmin.ClusterCheck(kmsg.ACLOperationAlter)), handler.HiddenIf(users == nil))
}

type alterer struct{ users security.ScramCredentials }

type (
	request   = kmsg.AlterUserSCRAMCredentialsRequest
	response  = kmsg.AlterUserSCRAMCredentialsResponse
	result    = kmsg.AlterUserSCRAMCredentialsResponseResult
	deletion  = kmsg.AlterUserSCRAMCredentialsRequestDeletion
	upsertion = kmsg.AlterUserSCRAMCredentialsRequestUpsertion
)

// changeMemory is the memory for one change in bytes, excluding its name and salt. It covers
// the derived keys, the stored value and the result.
const changeMemory = 1024 + int64(unsafe.Sizeof(security.ScramChange{})+unsafe.Sizeof(result{}))

// requestMemory returns the memory needed to handle a request. It allows for three copies of each
// name and salt.
func requestMemory(req *request) int64 {
	size := int64(len(req.Deletions)+len(req.Upsertions)) * changeMemory
	for i := range req.Deletions {
		size += 3 * int64(len(req.Deletions[i].Name))
	}
	for i := range req.Upsertions {
		size += 3*int64(len(req.Upsertions[i].Name)) + 3*int64(len(req.Upsertions[i].Salt))
	}
	return size
}

func (a alterer) alter(ctx context.Context, call handler.Call, req *request) (*response, error) {
	if err := call.Reserve(ctx, requestMemory(req)); err != nil {
		return nil, err
	}
	// A Fault is a Kafka error code and message. If this one is set, every change fails with it.
	var refused topicadmin.Fault
	if !call.AllowedCluster(ctx, kmsg.ACLOperationAlter) {
		refused = topicadmin.Refuse(kerr.ClusterAuthorizationFailed, "Request needs ALTER permission.")
	} else if a.users == nil {
		refused = topicadmin.Refuse(kerr.SecurityDisabled, "This gateway has no SCRAM credential store.")
	}
	p := newPlan(a.users, refused, req)
	if changes := p.changes(); len(changes) > 0 {
		err := ctx.Err() // start no change after the client has disconnected
		if err == nil {
			err = a.users.AlterScramCredentials(ctx, changes)
		}
		// errcode.Refusal converts an error to a Kafka error code and message. The code is 0 for
		// nil.
		p.setOutcome(errcode.Refusal(err))
	}
	resp := kmsg.NewPtrAlterUserSCRAMCredentialsResponse()
	resp.Results = p.results
	return resp, nil
}

// The reasons to reject a change. The messages are Kafka's where it has one.
var (
	emptyName         = topicadmin.Refuse(kerr.UnacceptableCredential, "Username must not be empty")
	nonUTF8Name       = topicadmin.Refuse(kerr.UnacceptableCredential, "Username must be UTF-8")
	longName          = topicadmin.Refuse(kerr.UnacceptableCredential, "Username is too long")
	noMechanism       = topicadmin.Refuse(kerr.UnsupportedSaslMechanism, "Unknown SCRAM mechanism")
	noCredential      = topicadmin.Refuse(kerr.ResourceNotFound, "Attempt to delete a user credential that does not exist")
	tooFewIterations  = topicadmin.Refuse(kerr.UnacceptableCredential, "Too few iterations")
	tooManyIterations = topicadmin.Refuse(kerr.UnacceptableCredential, "Too many iterations")
	emptyPassword     = topicadmin.Refuse(kerr.UnacceptableCredential, "Salted password must not be empty")
	longSalt          = topicadmin.Refuse(kerr.UnacceptableCredential, "Salt is too long")
	duplicateUser     = topicadmin.Refuse(kerr.DuplicateResource, "A user credential cannot be altered twice in the same request")
	definedInFile     = topicadmin.Refuse(kerr.PolicyViolation, "The user is in the users file of the gateway, and can be altered only there")
)

// plan holds the changes that a request makes, and the result for each user.
type plan struct {
	users   security.ScramCredentials
	refusal topicadmin.Fault // if set, applies to every change
	// at maps a user name to its index in results.
	at      map[string]int
	results []result
	planned []security.ScramChange // parallel to results; valid while the result's code is 0
}

func newPlan(users security.ScramCredentials, refused topicadmin.Fault, req *request) *plan {
	p := &plan{users: users, refusal: refused, at: make(map[string]int, len(req.Deletions)+len(req.Upsertions))}
	for i := range req.Deletions {
		p.delete(&req.Deletions[i])
	}
	for i := range req.Upsertions {
		p.upsert(&req.Upsertions[i])
	}
	return p
}

func (p *plan) delete(d *deletion) {
	p.add(d.Name, func() (security.ScramChange, topicadmin.Fault) {
		change := security.ScramChange{User: d.Name, Mechanism: d.Mechanism}
		if fault := p.checkUser(d.Name, d.Mechanism); !fault.OK() {
			return change, fault
		}
		if _, ok := p.users.ScramCredential(d.Name, d.Mechanism); !ok {
			return change, noCredential
		}
		return change, topicadmin.Fault{}
	})
}

func (p *plan) upsert(u *upsertion) {
	p.add(u.Name, func() (security.ScramChange, topicadmin.Fault) {
		change := security.ScramChange{User: u.Name, Mechanism: u.Mechanism}
		fault := p.checkUser(u.Name, u.Mechanism)
		switch {
		case !fault.OK():
		case len(u.Name) > security.MaxScramName: // not in checkUser, so that a user with a long name can be deleted
			fault = longName
		case u.Iterations < security.MinScramIterations:
			fault = tooFewIterations
		case u.Iterations > security.MaxScramIterations:
			fault = tooManyIterations
		case len(u.SaltedPassword) == 0:
			fault = emptyPassword
		case len(u.Salt) > security.MaxScramSalt:
			fault = longSalt
		default:
			c := security.NewScramCredential(u.Mechanism, u.SaltedPassword, u.Salt, u.Iterations)
			change.Credential = &c
		}
		return change, fault
	})
}

// add plans a change. A user's first error is kept, and a second change to the same user is an
// error.
func (p *plan) add(user string, check func() (security.ScramChange, topicadmin.Fault)) {
	i, seen := p.at[user]
	switch {
	case seen && p.results[i].ErrorCode != 0:
		return
	case !seen:
		i = len(p.results)
		p.at[user] = i
		p.results = append(p.results, result{User: user})
		p.planned = append(p.planned, security.ScramChange{})
	}
	fault := p.refusal
	switch {
	case seen:
		fault = duplicateUser
	case fault.OK():
		p.planned[i], fault = check()
	}
	p.results[i].ErrorCode, p.results[i].ErrorMessage = fault.Code, fault.Message
}

func (p *plan) checkUser(name string, mechanism int8) topicadmin.Fault {
	switch {
	case name == "":
		return emptyName
	case !utf8.ValidString(name):
		return nonUTF8Name
	case security.ScramName(mechanism) == "":
		return noMechanism
	}
	for _, m := range security.ScramMechanisms {
		if c, ok := p.users.ScramCredential(name, m); ok && c.Fixed { // Fixed means defined in the users file
			return definedInFile
		}
	}
	return topicadmin.Fault{}
}

// changes returns the planned changes of the users that have no error.
func (p *plan) changes() []security.ScramChange {
	var changes []security.ScramChange
	for i := range p.results {
		if p.results[i].ErrorCode == 0 {
			changes = append(changes, p.planned[i])
		}
	}
	return changes
}

// setOutcome sets the code and message on every user that has no error yet. The code is 0 on success.
func (p *plan) setOutcome(code int16, message *string) {
	for i := range p.results {
		if p.results[i].ErrorCode == 0 {
			p.results[i].ErrorCode, p.results[i].ErrorMessage = code, message
		}
	}
}

// fail builds the response when the whole request is rejected before it reaches the handler. It
// reports the error once for each distinct user.
func fail(ctx context.Context, call handler.Call, req *request, f handler.Failure) (*response, error) {
	if err := call.Reserve(ctx, requestMemory(req)); err != nil {
		return nil, err
	}
	// A plan with a refusal never uses its credential store, so that can be nil.
	return &response{Results: newPlan(nil, topicadmin.Fault(f), req).results}, nil
}
