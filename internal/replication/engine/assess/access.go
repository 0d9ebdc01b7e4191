package assess

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/iggykafka/gateway/internal/replication/engine/observe"
	"github.com/iggykafka/gateway/internal/replication/engine/pair"
)

// This file has the problems of access that make a command refuse as a whole, before it changes anything.

const heldBackFormat = "the source has gained %v, which is not copied, because it may only be meant to stop the source's producers; " +
	"finish and promote refuse unless you create it on the target, or leave it out with --accept acls"

// HiddenProblems returns an error for topics and one for groups, if a migration of all of them may miss some.
func HiddenProblems(hidden observe.Hidden) (problems []Problem) {
	if hidden.Topics {
		problems = append(problems, newProblem(Notice, Error, TopicsSubject, "the source may hide topics, because its user lacks DESCRIBE on some; "+
			"grant that, or choose the topics with --topics (on a replica, replica.topics)"))
	}
	if hidden.Groups {
		problems = append(problems, newProblem(Notice, Error, GroupsSubject, "the source may hide groups, because its user lacks DESCRIBE on the cluster; "+
			"grant that, or choose the groups with --groups (on a replica, replica.groups)"))
	}
	return problems
}

// CheckVisible returns the [HiddenProblems] as one error, or nil.
func CheckVisible(hidden observe.Hidden) error {
	var errs []error
	for _, p := range HiddenProblems(hidden) {
		errs = append(errs, errors.New(p.Message))
	}
	return errors.Join(errs...)
}

// CheckProtected returns an error if topics that the source's ACLs protect would be open to everyone on the target.
func CheckProtected(acls observe.Fact[observe.ACLDifference]) error {
	if acls.Value.UnenforcedCount == 0 && !acls.Value.UnlistedAndUnenforced {
		return nil
	}
	return errors.New("the source has ACLs, but the target has no authorizer, so every client could read the copies; " +
		"set authorization.authorizer there, or use --skip-acls (on a replica, replica.skip_acls)")
}

// UndecidedProblems returns a problem for each ACL. It is an error unless the options accept it.
func UndecidedProblems(acls observe.UndecidedACLs, options pair.Options) (problems []Problem) {
	var messages []string
	for _, acl := range acls.Revoked {
		messages = append(messages,
			fmt.Sprintf("the source has revoked %v, but the target still has it; delete it there, or keep it with --accept acls", acl))
	}
	for _, acl := range acls.HeldBack {
		messages = append(messages, fmt.Sprintf(heldBackFormat, acl))
	}
	slices.Sort(messages)
	for _, message := range messages {
		problem := Problem{Kind: UndecidedACLs, Severity: Error, Subject: ACLSubject, Message: message}
		if slices.Contains(options.AcceptedKinds, string(UndecidedACLs)) {
			problem.Severity, problem.Accepted = Warning, true
		}
		problems = append(problems, problem)
	}
	return problems
}

// CheckDecided returns an error that names each ACL, unless there is none or the options accept them.
func CheckDecided(acls observe.UndecidedACLs, options pair.Options) error {
	var messages []string
	for _, problem := range UndecidedProblems(acls, options) {
		if !problem.Accepted {
			messages = append(messages, problem.Message)
		}
	}
	if len(messages) == 0 {
		return nil
	}
	return errors.New(strings.Join(messages, "; also, "))
}
