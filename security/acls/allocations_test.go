package acls

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/core/security"
)

var producer = security.Requester{Principal: security.User("producer"), Host: "10.0.0.1"}

// filled returns a list with n ACLs about other names, n more about the same name and
// other users, n prefixed ones, and one that lets producer write.
func filled(t testing.TB, n int) *List {
	l := New(newMemory(), Config{Max: 1 << 20})
	require.NoError(t, l.Load(t.Context()))
	acls := []security.ACL{acl("producer", "orders", kmsg.ACLOperationWrite)}
	for i := range n {
		prefixed := acl("producer", fmt.Sprint("orders", i), kmsg.ACLOperationAll)
		prefixed.Pattern = kmsg.ACLResourcePatternTypePrefixed
		acls = append(acls, prefixed,
			acl("producer", fmt.Sprint("topic-", i), kmsg.ACLOperationWrite),
			acl(fmt.Sprint("user-", i), "orders", kmsg.ACLOperationWrite))
	}
	create(t, l, acls...)
	return l
}

func TestQuestionsAllocateNothing(t *testing.T) {
	l := filled(t, 100)
	here := acl("producer", "orders", kmsg.ACLOperationRead)
	here.Host = "10.0.0.0/8"
	create(t, l, here)
	ctx := t.Context()
	on := security.Resource{Type: kmsg.ACLResourceTypeTopic, Name: "orders"}
	require.Zero(t, testing.AllocsPerRun(100, func() {
		l.Authorize(ctx, producer, kmsg.ACLOperationRead, on)
		l.Authorize(ctx, producer, kmsg.ACLOperationWrite, on)
		l.Authorize(ctx, producer, kmsg.ACLOperationDelete, on)
	}))
}

func TestChangeLoadsAList(t *testing.T) {
	t.Parallel()
	l := New(newMemory(), Config{Max: 1})
	create(t, l, acl("a", "t", kmsg.ACLOperationRead))
	require.True(t, may(l, "a", kmsg.ACLOperationRead, "t"))
}
