package securitytest

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

// Authorizing describes an authorizer under test to [Authorizers].
type Authorizing struct {
	Authorizer security.Authorizer
	// May lists requests that the authorizer must allow. There must be at least one.
	May []Question
	// MayAny are requests that AuthorizeAny must allow. Their resource names are
	// ignored.
	MayAny []Question
	// MayNot lists requests that the authorizer must deny.
	MayNot []Question
	// Fail, if not nil, makes the authorizer's source of permissions fail.
	Fail func()
	// Managed means that ACLs can be created, at least for topics. The authorizer
	// must then implement security.ACLs, and have no ACL that matches a topic whose
	// name begins with "securitytest-".
	Managed bool
}

// Question is one authorization check: whether the client Who may perform Operation on the
// resource On.
type Question struct {
	Who       security.Requester
	Operation kmsg.ACLOperation
	On        security.Resource
}

// String formats the check, as in "User:a from 10.0.0.1: READ TOPIC t".
func (q Question) String() string {
	return fmt.Sprintf("%s from %s: %s %s %s", q.Who.Principal, q.Who.Host, q.Operation, q.On.Type, q.On.Name)
}

func (q Question) allowedBy(ctx context.Context, a security.Authorizer) bool {
	return a.Authorize(ctx, q.Who, q.Operation, q.On)
}

func (q Question) anyAllowedBy(ctx context.Context, a security.Authorizer) bool {
	return a.AuthorizeAny(ctx, q.Who, q.Operation, q.On.Type)
}

// Authorizers is the conformance suite for security.Authorizer, and for
// security.ACLs if the authorizer is managed. open returns an authorizer that
// is ready for use.
func Authorizers(t *testing.T, open func(t *testing.T) Authorizing) {
	t.Helper()
	for _, test := range []struct {
		name string
		run  func(*testing.T, Authorizing)
	}{
		{"allows and denies the listed requests", testDecisions},
		{"denies unknown principals", testUnknownPrincipals},
		{"denies invalid operations and resource types", testInvalidChecks},
		{"denies requests with a canceled context", testAuthorizeCanceled},
		{"decides concurrent requests correctly", testConcurrentChecks},
		{"grants nothing extra when its source of permissions fails", testPermissionSourceFails},
		{"ACL changes take effect immediately", testACLChanges},
		{"an ACL grants only what it names", testACLScope},
		{"ACLs can change during checks", testConcurrentACLChanges},
	} {
		t.Run(test.name, func(t *testing.T) { test.run(t, open(t)) })
	}
}

// testDecisions checks the decisions for the requests in May, MayAny and MayNot.
func testDecisions(t *testing.T, a Authorizing) {
	require.NotEmpty(t, a.May)
	for _, q := range a.May {
		require.True(t, q.allowedBy(t.Context(), a.Authorizer), q)
	}
	for _, q := range a.MayAny {
		require.True(t, q.anyAllowedBy(t.Context(), a.Authorizer), "AuthorizeAny: %s", q)
	}
	for _, q := range a.MayNot {
		require.False(t, q.allowedBy(t.Context(), a.Authorizer), q)
	}
}

// allChecks returns a check for each operation on each resource type.
func allChecks(who security.Requester, name string) (all []Question) {
	for kind := kmsg.ACLResourceTypeTopic; kind <= kmsg.ACLResourceTypeUser; kind++ {
		for op := kmsg.ACLOperationRead; op <= kmsg.ACLOperationDescribeTokens; op++ {
			all = append(all, Question{who, op, security.Resource{Type: kind, Name: name}})
		}
	}
	return all
}

// testUnknownPrincipals checks that unknown and malformed principals are denied everything.
func testUnknownPrincipals(t *testing.T, a Authorizing) {
	for _, p := range []security.Principal{security.User("securitytest-nobody"), {Type: "Securitytest", Name: "nobody"}, security.User(""), {}} {
		for _, name := range []string{a.May[0].On.Name, "", "*", security.ClusterName} {
			for _, q := range allChecks(security.Requester{Principal: p, Host: "127.0.0.1"}, name) {
				require.False(t, q.allowedBy(t.Context(), a.Authorizer), q)
				require.False(t, q.anyAllowedBy(t.Context(), a.Authorizer), "AuthorizeAny: %s", q)
			}
		}
	}
}

// testInvalidChecks checks that invalid operations and resource types are denied
// without a panic.
func testInvalidChecks(t *testing.T, a Authorizing) {
	for _, q := range a.May {
		for _, n := range []int8{-128, -1, 0, 1, 32, 33, 100, 127} { // out of range, or UNKNOWN (0) and ANY (1)
			invalid := q
			invalid.Operation = kmsg.ACLOperation(n)
			require.False(t, invalid.allowedBy(t.Context(), a.Authorizer), invalid)
			require.False(t, invalid.anyAllowedBy(t.Context(), a.Authorizer), invalid)
			invalid = q
			invalid.On.Type = kmsg.ACLResourceType(n)
			require.False(t, invalid.allowedBy(t.Context(), a.Authorizer), invalid)
			require.False(t, invalid.anyAllowedBy(t.Context(), a.Authorizer), invalid)
		}
	}
}

// testAuthorizeCanceled checks that every request is denied once its context is canceled.
func testAuthorizeCanceled(t *testing.T, a Authorizing) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	for _, q := range slices.Concat(a.May, a.MayAny, a.MayNot) {
		require.False(t, q.allowedBy(ctx, a.Authorizer), q)
		require.False(t, q.anyAllowedBy(ctx, a.Authorizer), q)
	}
}

// testConcurrentChecks checks that concurrent requests get the right decisions.
func testConcurrentChecks(t *testing.T, a Authorizing) {
	var wg sync.WaitGroup
	for range 16 {
		wg.Go(func() {
			for range 200 {
				for _, q := range a.May {
					if !q.allowedBy(t.Context(), a.Authorizer) {
						t.Errorf("denied: %s", q)
					}
				}
				for _, q := range a.MayAny {
					if !q.anyAllowedBy(t.Context(), a.Authorizer) {
						t.Errorf("denied by AuthorizeAny: %s", q)
					}
				}
				for _, q := range a.MayNot {
					if q.allowedBy(t.Context(), a.Authorizer) {
						t.Errorf("allowed: %s", q)
					}
				}
			}
		})
	}
	wg.Wait()
}

// testPermissionSourceFails checks that a failing source of permissions grants no extra
// access.
func testPermissionSourceFails(t *testing.T, a Authorizing) {
	if a.Fail == nil {
		t.Skip("the authorizer has no source of permissions that can fail")
	}
	a.Fail()
	for _, q := range a.MayNot {
		require.False(t, q.allowedBy(t.Context(), a.Authorizer), q)
	}
	testUnknownPrincipals(t, a)
}

// prefix begins the names of the topics for which the suite creates ACLs.
const prefix = "securitytest-"

// readACL returns an ACL that allows a user to read a topic.
func readACL(user, topic string) security.ACL {
	return security.ACL{
		Type: kmsg.ACLResourceTypeTopic, Pattern: kmsg.ACLResourcePatternTypeLiteral, Name: topic,
		Principal: security.User(user).String(), Host: "*",
		Operation: kmsg.ACLOperationRead, Permission: kmsg.ACLPermissionTypeAllow,
	}
}

// readCheck returns the check of whether a user may read a topic.
func readCheck(user, topic string) Question {
	return Question{
		security.Requester{Principal: security.User(user), Host: "127.0.0.1"},
		kmsg.ACLOperationRead, security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: topic},
	}
}

// exactFilter returns a filter that matches exactly one ACL.
func exactFilter(acl security.ACL) security.ACLFilter {
	return security.ACLFilter{
		Type: acl.Type, Pattern: acl.Pattern, Name: &acl.Name, Principal: &acl.Principal, Host: &acl.Host,
		Operation: acl.Operation, Permission: acl.Permission,
	}
}

// managedACLs returns the ACLs of a managed authorizer, and otherwise skips the test.
func managedACLs(t *testing.T, a Authorizing) security.ACLs {
	t.Helper()
	if !a.Managed {
		t.Skip("no ACLs can be created")
	}
	acls, ok := a.Authorizer.(security.ACLs)
	require.True(t, ok, "%T does not implement security.ACLs", a.Authorizer)
	return acls
}

func createACLs(t *testing.T, acls security.ACLs, list ...security.ACL) {
	t.Helper()
	for _, err := range acls.CreateACLs(t.Context(), list) {
		require.NoError(t, err)
	}
}

// testACLChanges checks that creating and deleting ACLs takes effect at once, and that a denial
// overrides an ACL that allows.
func testACLChanges(t *testing.T, a Authorizing) {
	acls := managedACLs(t, a)
	allowed, denied := readACL("securitytest-a", prefix+"t"), readACL("securitytest-a", prefix+"t")
	denied.Permission = kmsg.ACLPermissionTypeDeny
	check := readCheck("securitytest-a", prefix+"t")

	require.False(t, check.allowedBy(t.Context(), a.Authorizer))
	createACLs(t, acls, allowed, allowed)
	createACLs(t, acls, allowed)
	require.True(t, check.allowedBy(t.Context(), a.Authorizer))
	require.True(t, check.anyAllowedBy(t.Context(), a.Authorizer))
	createACLs(t, acls, denied)
	require.False(t, check.allowedBy(t.Context(), a.Authorizer), "a deny ACL must override an allow ACL")

	anyPermission := exactFilter(allowed)
	anyPermission.Permission = kmsg.ACLPermissionTypeAny
	found, err := acls.DescribeACLs(t.Context(), anyPermission)
	require.NoError(t, err)
	require.ElementsMatch(t, []security.ACL{allowed, denied}, found)

	deleted := acls.DeleteACLs(t.Context(), []security.ACLFilter{exactFilter(denied), exactFilter(denied), exactFilter(readACL("securitytest-b", prefix+"t"))})
	require.Equal(t, []security.DeletedACLs{{ACLs: []security.ACL{denied}}, {ACLs: []security.ACL{denied}}, {}}, deleted)
	require.True(t, check.allowedBy(t.Context(), a.Authorizer))
	acls.DeleteACLs(t.Context(), []security.ACLFilter{anyPermission})
	require.False(t, check.allowedBy(t.Context(), a.Authorizer))
}

// testACLScope checks that an ACL grants nothing beyond its principal, resource and operation,
// except the implied DESCRIBE.
func testACLScope(t *testing.T, a Authorizing) {
	acls := managedACLs(t, a)
	createACLs(t, acls, readACL("securitytest-a", prefix+"t"))
	implied := readCheck("securitytest-a", prefix+"t")
	implied.Operation = kmsg.ACLOperationDescribe
	allowed := []Question{readCheck("securitytest-a", prefix+"t"), implied}
	for _, user := range []string{"securitytest-a", "securitytest-b", "Securitytest-a", "*"} {
		for _, topic := range []string{prefix + "t", prefix + "t2", prefix, "*"} {
			for _, q := range allChecks(readCheck(user, topic).Who, topic) {
				require.Equal(t, slices.Contains(allowed, q), q.allowedBy(t.Context(), a.Authorizer), q)
			}
		}
	}
}

// testConcurrentACLChanges checks that a change is in effect when it returns, and does not
// disturb concurrent checks of other ACLs.
func testConcurrentACLChanges(t *testing.T, a Authorizing) {
	acls := managedACLs(t, a)
	createACLs(t, acls, readACL("securitytest-a", prefix+"stays"))
	done := make(chan struct{})
	var wg sync.WaitGroup
	for range 4 {
		wg.Go(func() {
			for {
				select {
				case <-done:
					return
				default:
				}
				if !readCheck("securitytest-a", prefix+"stays").allowedBy(t.Context(), a.Authorizer) {
					t.Error("an ACL stopped applying while other ACLs changed")
				}
				if readCheck("securitytest-b", prefix+"stays").allowedBy(t.Context(), a.Authorizer) {
					t.Error("a user without an ACL was allowed while ACLs changed")
				}
			}
		})
	}
	var changes sync.WaitGroup
	for i := range 4 {
		changes.Go(func() {
			acl := readACL("securitytest-a", fmt.Sprint(prefix, i))
			for range 20 {
				createACLs(t, acls, acl)
				if !readCheck("securitytest-a", acl.Name).allowedBy(t.Context(), a.Authorizer) {
					t.Error("an ACL did not apply after CreateACLs returned")
				}
				acls.DeleteACLs(t.Context(), []security.ACLFilter{exactFilter(acl)})
				if readCheck("securitytest-a", acl.Name).allowedBy(t.Context(), a.Authorizer) {
					t.Error("an ACL still applied after DeleteACLs returned")
				}
			}
		})
	}
	changes.Wait()
	close(done)
	wg.Wait()
}
