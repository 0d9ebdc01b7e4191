// Package aclstest provides ACL stores (acls.List) and datadriven commands for the tests of the ACL
// handlers.
//
// This package is for authors of those handlers.
package aclstest

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/cockroachdb/datadriven"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/backend/embedded/embeddedtest"
	"github.com/iggykafka/gateway/core/security"
	"github.com/iggykafka/gateway/security/acls"
)

// Max is the maximum number of ACLs in a List that Open returns.
const Max = 1000

// Open returns an empty acls.List, which keeps its ACLs in a new embedded backend.
func Open(t testing.TB) *acls.List {
	t.Helper()
	l := acls.New(embeddedtest.Open(t), acls.Config{Max: Max})
	require.NoError(t, l.Load(t.Context()))
	return l
}

// Topic returns an ACL that allows a user to read a topic from any host.
func Topic(user, topic string) security.ACL {
	return security.ACL{
		Type: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: topic,
		Principal: security.User(user).String(), Host: "*",
		Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
	}
}

// Create creates ACLs, and fails the test on any error.
func Create(t testing.TB, l security.ACLs, list ...security.ACL) {
	t.Helper()
	for _, err := range l.CreateACLs(t.Context(), list) {
		require.NoError(t, err)
	}
}

// All returns a filter that matches every ACL.
func All() security.ACLFilter {
	return security.ACLFilter{
		Type: kmsg.ACLResourceTypeAny, Pattern: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, Permission: kmsg.ACLPermissionTypeAny,
	}
}

// Commands returns the commands that datadriven test files can run against l:
//
//	create    creates one ACL per input line, such as "ALLOW User:a * READ TOPIC LITERAL t"
//	acls      prints all ACLs in the same format
func Commands(l security.ACLs) map[string]func(*testing.T, *datadriven.TestData) string {
	return map[string]func(*testing.T, *datadriven.TestData) string{
		"create": func(t *testing.T, d *datadriven.TestData) string {
			for line := range strings.Lines(d.Input) {
				Create(t, l, parse(t, line))
			}
			return ""
		},
		"acls": func(t *testing.T, _ *datadriven.TestData) string {
			found, err := l.DescribeACLs(t.Context(), All())
			require.NoError(t, err)
			var out strings.Builder
			for _, a := range found {
				fmt.Fprintln(&out, a.Permission, a.Principal, a.Host, a.Operation, a.Type, a.Pattern, a.Name)
			}
			return out.String()
		},
	}
}

func parse(t *testing.T, line string) (a security.ACL) {
	words := strings.Fields(line)
	require.Len(t, words, 7, line)
	var errs [4]error
	a.Permission, errs[0] = kmsg.ParseACLPermissionType(words[0])
	a.Principal, a.Host = words[1], words[2]
	a.Operation, errs[1] = kmsg.ParseACLOperation(words[3])
	a.Type, errs[2] = kmsg.ParseACLResourceType(words[4])
	a.Pattern, errs[3] = kmsg.ParseACLResourcePatternType(words[5])
	a.Name = words[6]
	for _, err := range errs {
		require.NoError(t, err, line)
	}
	return a
}

// Failing is a security.ACLs whose methods all fail with Err.
type Failing struct{ Err error }

// DescribeACLs implements security.ACLs.
func (f Failing) DescribeACLs(context.Context, security.ACLFilter) ([]security.ACL, error) {
	return nil, f.Err
}

// CreateACLs implements security.ACLs.
func (f Failing) CreateACLs(_ context.Context, list []security.ACL) []error {
	errs := make([]error, len(list))
	for i := range errs {
		errs[i] = f.Err
	}
	return errs
}

// DeleteACLs implements security.ACLs.
func (f Failing) DeleteACLs(_ context.Context, filters []security.ACLFilter) []security.DeletedACLs {
	deleted := make([]security.DeletedACLs, len(filters))
	for i := range deleted {
		deleted[i].Err = f.Err
	}
	return deleted
}
