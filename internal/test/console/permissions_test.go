package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
)

// permission is an operation on the cluster, or on a topic or group.
type permission struct {
	op           kadm.ACLOperation
	topic, group string
}

// runForAlice starts a gateway with the topic "copies" besides the seed. Alice may do everything
// with topics and groups, and may look at the cluster.
func runForAlice(t *testing.T) withLogin {
	g := runWithLogin(t, acting())
	g.seed(t)
	g.create(t, "copies", 1)
	g.allow(t, "alice", kadm.NewACLs().Topics("*").Groups("*"), kadm.OpAll)
	g.allow(t, "alice", kadm.NewACLs().Clusters(), kadm.OpDescribe, kadm.OpDescribeConfigs)
	return g
}

// without denies alice one permission while it runs a function.
func (g withLogin) without(t *testing.T, p permission, run func()) {
	denial := kadm.NewACLs().Deny("User:alice").DenyHosts("*").ResourcePatternType(kadm.ACLPatternLiteral).Operations(p.op)
	switch {
	case p.topic != "":
		denial.Topics(p.topic)
	case p.group != "":
		denial.Groups(p.group)
	default:
		denial.Clusters()
	}
	_, err := g.admin.CreateACLs(t.Context(), denial)
	require.NoError(t, err)
	run()
	_, err = g.admin.DeleteACLs(t.Context(), denial)
	require.NoError(t, err)
}

func onOrders(op kadm.ACLOperation) permission  { return permission{op: op, topic: "orders"} }
func onBilling(op kadm.ACLOperation) permission { return permission{op: op, group: "billing"} }

const (
	aRecord = "name=orders&partition=0&offset=3"
	aSkip   = "skip-record?name=billing&topic=orders&partition=0&offset=3"
	aCopy   = "produce?name=copies&source=orders&partition=0&offset=3"
)

func TestEachPageNeedsItsPermission(t *testing.T) {
	t.Parallel()
	g := runForAlice(t)
	for needed, paths := range map[permission][]string{
		onOrders(kadm.OpDescribe): {
			"topic?name=orders", "produce?name=orders", "send-again?" + aRecord, "edit-configs?name=orders", "add-partitions?name=orders",
			"empty-topic?name=orders", "delete-topic?name=orders",
		},
		onOrders(kadm.OpRead):            {"messages?name=orders", "message?" + aRecord, "message?next=1&" + aRecord, "download?" + aRecord, "send-again?" + aRecord, aCopy},
		onOrders(kadm.OpDescribeConfigs): {"edit-configs?name=orders"},
		onBilling(kadm.OpDescribe):       {"group?name=billing", "reset-offsets?name=billing", aSkip, "delete-group?name=billing"},
		{op: kadm.OpDescribe}:            {"live", "live/part", "security", "acls", "users", "apis"},
		{op: kadm.OpDescribeConfigs}:     {"quotas"},
	} {
		for _, path := range paths {
			g.as(t, "alice", "/console/"+path, http.StatusOK)
		}
		g.without(t, needed, func() {
			for _, path := range paths {
				require.NotContains(t, g.as(t, "alice", "/console/"+path, http.StatusForbidden), "value-3")
			}
		})
	}
	g.without(t, permission{op: kadm.OpDescribe}, func() { g.as(t, "alice", "/console/replica", http.StatusForbidden) })
	g.without(t, onOrders(kadm.OpDescribe), func() { g.as(t, "alice", "/console/"+aSkip, http.StatusNotFound) })
}

func TestEachLinkNeedsItsPermission(t *testing.T) {
	t.Parallel()
	g := runForAlice(t)
	record := "message?group=billing&" + aRecord
	for _, c := range []struct {
		page, link string
		needed     permission
	}{
		{"topics", "topic?name=orders", onOrders(kadm.OpDescribe)},
		{"groups", "group?name=billing", onBilling(kadm.OpDescribe)},
		{"topic?name=orders", "empty-topic?", onOrders(kadm.OpDelete)},
		{"group?name=billing", "message?", onOrders(kadm.OpRead)},
		{record, "skip-record?", onBilling(kadm.OpRead)},
		{record, "produce?", onOrders(kadm.OpWrite)},
		{record, "send-again?", permission{op: kadm.OpWrite, topic: "*"}},
	} {
		linked := func() bool {
			return strings.Contains(g.as(t, "alice", "/console/"+c.page, http.StatusOK), `href="/console/`+c.link)
		}
		require.True(t, linked(), c)
		g.without(t, c.needed, func() { require.False(t, linked(), c) })
	}
}

func TestEachFormNeedsItsPermissions(t *testing.T) {
	t.Parallel()
	g := runForAlice(t)
	writeCopies := permission{op: kadm.OpWrite, topic: "copies"}
	commit := []permission{onBilling(kadm.OpRead), onOrders(kadm.OpRead)}
	for _, c := range []struct {
		path, form string
		needed     []permission
	}{
		{"produce?name=orders", "value=v", []permission{onOrders(kadm.OpWrite)}},
		{aCopy, "value=v", []permission{onOrders(kadm.OpRead), writeCopies}},
		{"send-again?" + aRecord, "topic=copies", []permission{onOrders(kadm.OpRead), writeCopies}},
		{aSkip, "", commit},
		{"reset-offsets?name=billing", "offsets=orders+0+1", commit},
		{"edit-configs?name=orders", "set.retention.ms=1h", []permission{onOrders(kadm.OpAlterConfigs)}},
		{"add-partitions?name=orders", "partitions=2", []permission{onOrders(kadm.OpAlter)}},
		{"empty-topic?name=orders", "confirm=orders", []permission{onOrders(kadm.OpDelete)}},
		{"delete-group?name=billing", "confirm=billing", []permission{onBilling(kadm.OpDelete)}},
		{"create-topic", "topic=new", []permission{{op: kadm.OpCreate, topic: "new"}}},
		{"delete-topic?name=orders", "confirm=orders", []permission{onOrders(kadm.OpDelete)}},
	} {
		state := func() string { return g.state(t) + g.starts(t, "orders") }
		before := state()
		for _, needed := range c.needed {
			g.without(t, needed, func() { g.submit(t, c.path, c.form, http.StatusForbidden, "", by("alice")) })
			require.Equal(t, before, state(), c)
		}
		g.submit(t, c.path, c.form, http.StatusOK, "", by("alice"))
		require.NotEqual(t, before, state(), c)
	}
}
