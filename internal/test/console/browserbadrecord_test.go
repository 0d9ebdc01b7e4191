//go:build clients

package console

import (
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// The group "billing" is stuck at plain text in an Avro topic. Bob may see all that alice may, but
// may neither commit for the group nor write to the topic.
func TestGettingPastABadRecordInABrowser(t *testing.T) {
	t.Parallel()
	_, schemas := withOrderSchema(t)
	g := runWithLogin(t, acting(), schemas)
	good := func(partition int32) *kgo.Record {
		return &kgo.Record{Partition: partition, Value: []byte("\x00\x00\x00\x00\x01\x02")}
	}
	bad := &kgo.Record{Partition: 1, Key: []byte("order-731"), Value: []byte(`{"amount":"12"}`), Headers: []kgo.RecordHeader{{Key: "type", Value: []byte("order")}}}
	g.create(t, "orders", 2, good(0), good(0), good(1), bad, good(1))
	var offsets kadm.Offsets
	offsets.AddOffset("orders", 0, 1, -1)
	offsets.AddOffset("orders", 1, 1, -1)
	require.NoError(t, g.admin.CommitAllOffsets(t.Context(), "billing", offsets))
	g.allow(t, "alice", kadm.NewACLs().Topics("orders"), kadm.OpRead, kadm.OpWrite)
	g.allow(t, "alice", kadm.NewACLs().Groups("billing"), kadm.OpRead)
	g.allow(t, "bob", kadm.NewACLs().Topics("orders"), kadm.OpRead)
	g.allow(t, "bob", kadm.NewACLs().Groups("billing"), kadm.OpDescribe)
	alice, bob := g.browserOf(t, "alice"), g.browserOf(t, "bob")

	for _, b := range []*browser{alice, bob} {
		b.follow(t, `nav a[href="/console/groups"]`)
		b.follow(t, `a[href="/console/group?name=billing"]`)
		b.follow(t, `a.next[href*="partition=1"]`)
		require.Contains(t, b.text(t, ".contents"), "order-731")
		b.follow(t, `.crumbs a[href*="/console/messages"]`)
		b.fill(t, "search", "$.amount == '12'")
		b.follow(t, "form.jump button")
		require.Contains(t, b.text(t, ".searched"), "1 match in 2 offsets")
		b.follow(t, ".record a")
		require.Equal(t, "Partition 1, offset 1", b.text(t, "h1"))
	}
	require.Zero(t, eval[int](t, bob, `document.querySelectorAll(".actions a").length`))
	// refuseBob has bob submit the form that alice has open.
	refuseBob := func(reason string) {
		before := g.state(t)
		bob.open(t, eval[string](t, alice, "location.href"), 1280)
		bob.follow(t, "form.action button")
		require.Contains(t, bob.text(t, `[role="alert"]`), reason)
		require.Equal(t, before, g.state(t))
	}

	alice.follow(t, `.actions a[href*="skip-record"]`)
	require.Contains(t, alice.text(t, "form.action"), "members must stop first")
	require.Equal(t, "orders 1 1 2 3", eval[string](t, alice, `[...document.querySelector("tbody tr").cells].map(c => c.textContent).join(" ")`))
	refuseBob("GROUP_AUTHORIZATION_FAILED")
	alice.follow(t, "form.action button")
	require.Contains(t, g.state(t), "billing:orders/0=1 billing:orders/1=2")

	alice.follow(t, ".notice a")
	alice.follow(t, `.actions a[href*="/console/produce"]`)
	refuseBob(`needs WRITE on TOPIC "orders"`)
	alice.quiet(t, "the pages of alice")
	alice.follow(t, "form.action button")
	require.Contains(t, alice.text(t, `[role="alert"]`), "does not match the subject orders-value")
	eval[bool](t, alice, `document.getElementById("value").value = "", true`)
	alice.fill(t, "value", `{"amount":12}`)
	alice.follow(t, "form.action button")
	alice.follow(t, ".notice a")
	require.Equal(t, "Partition 1, offset 3", alice.text(t, "h1"))
	require.Contains(t, alice.text(t, ".contents"), "Avro Order, schema 1")

	consumer := g.connect(t, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"orders": {1: kgo.NewOffset().At(3)}}))
	corrected := consumer.PollFetches(t.Context()).Records()
	require.Len(t, corrected, 1)
	require.Equal(t, "\x00\x00\x00\x00\x01\x18", string(corrected[0].Value))
	require.Equal(t, bad.Key, corrected[0].Key)
	require.Equal(t, bad.Headers, corrected[0].Headers)
}

func TestASearchContinuesUntilAMatch(t *testing.T) {
	t.Parallel()
	g, b := run(t), openBrowser(t)
	g.create(t, "wide", 200, &kgo.Record{Partition: 130, Value: []byte(`{"id":731}`)})
	b.open(t, g.url+"/console/messages?name=wide", 1280)
	b.fill(t, "search", "id==731")
	b.follow(t, "form.jump button")
	b.do(t, chromedp.Click(chromedp.ID("until")))
	require.Eventually(t, func() bool { // evaluating fails while the browser navigates
		stopped, _ := chromedp.Run(b.ctx, chromedp.Evaluate[bool](`!!document.querySelector(".record") && !!document.querySelector("#until[aria-pressed=false]:not([hidden])")`))
		return stopped
	}, time.Minute, 20*time.Millisecond)
	require.Contains(t, b.text(t, ".searched"), "Not searched yet: 8 more partitions")
	b.quiet(t, "the search")
}
