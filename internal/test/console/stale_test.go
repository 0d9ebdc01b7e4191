package console

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

// hiddenFields returns the hidden fields of a page's action, as the start of a query string.
func hiddenFields(t *testing.T, page string) string {
	_, form, found := strings.Cut(page, `<form class="action"`)
	require.True(t, found, words(page))
	fields := url.Values{}
	for _, name := range matches(`type="hidden" name="([^"]*)"`, form) {
		fields[name] = matches(`type="hidden" name="`+name+`" value="([^"]*)"`, form)
	}
	return fields.Encode() + "&"
}

func TestAGroupsFormIsForTheOffsetsThatItShowed(t *testing.T) {
	t.Parallel()
	changes := map[string]func(*testing.T, running){
		"the group moves":            func(t *testing.T, g running) { g.commit(t, "billing", "orders", 1) },
		"the topic is created again": func(t *testing.T, g running) { g.seedAgain(t) },
	}
	for name, change := range changes {
		t.Run(name, func(t *testing.T) {
			g := run(t, acting())
			g.seed(t)
			forms := map[string]string{
				"delete-group?name=billing": "confirm=billing", aSkip: "",
				"reset-offsets?name=billing&to=offset&value=4": "", "reset-offsets?name=billing&to=shift&value=-1": "",
			}
			for path, typed := range forms {
				forms[path] = hiddenFields(t, g.page(t, path)) + typed
			}
			change(t, g)
			before := g.state(t)
			for path, form := range forms {
				g.submit(t, path, form, http.StatusConflict, "have changed since this form was opened")
			}
			require.Equal(t, before, g.state(t))
		})
	}
}

func TestAnOldFormDoesNotDeleteANewGroup(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	g.create(t, "payments", 1)
	const path = "delete-group?name=billing"
	old := hiddenFields(t, g.page(t, path)) + "confirm=billing"
	_, err := g.admin.DeleteGroup(t.Context(), "billing")
	require.NoError(t, err)
	g.commit(t, "billing", "payments", 0)
	g.submit(t, path, old, http.StatusConflict, "The group has offsets in payments")
	require.Contains(t, g.state(t), "billing:payments/0=0")
}

func TestAResetIgnoresNewRecordsAndOtherTopics(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	const path = "reset-offsets?name=billing&topic=orders&to=latest"
	form := hiddenFields(t, g.page(t, path))
	require.NoError(t, g.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}).FirstErr())
	g.create(t, "payments", 1)
	g.commit(t, "billing", "payments", 0)
	g.submit(t, path, form, http.StatusOK, "were reset")
	require.Contains(t, g.state(t), "billing:orders/0=5")
}

func TestARefusedResetCanBeSentOnceTheMembersHaveStopped(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	const path = "reset-offsets?name=billing&to=offset&value=1"
	form := hiddenFields(t, g.page(t, path))
	member := g.connect(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, member.PollFetches(t.Context()).Err())
	g.submit(t, path, form, http.StatusBadRequest, "The group has members")
	require.NoError(t, member.LeaveGroupContext(t.Context()))

	_, _, reloaded := g.exchange(t, http.MethodPost, "/console/"+path, form)
	require.NotContains(t, reloaded, "The group has members")
	require.Contains(t, reloaded, "they have stopped since")
	require.Contains(t, reloaded, `name="value" value="1"`)
	require.Equal(t, seeded, g.state(t))
	g.submit(t, path, hiddenFields(t, reloaded), http.StatusOK, "were reset")
	require.Contains(t, g.state(t), "billing:orders/0=1")
}

func TestAResetOffersOnlyTheTopicsThatTheUserMayRead(t *testing.T) {
	t.Parallel()
	g := runWithLogin(t, acting())
	g.seed(t)
	g.create(t, "payroll", 1)
	g.commit(t, "billing", "payroll", 0)
	g.allow(t, "alice", kadm.NewACLs().Groups("billing"), kadm.OpRead)
	g.allow(t, "alice", kadm.NewACLs().Topics("orders", "payroll"), kadm.OpDescribe)
	require.NotContains(t, g.as(t, "alice", "/console/group?name=billing", http.StatusOK), "Reset offsets")

	g.allow(t, "alice", kadm.NewACLs().Topics("orders"), kadm.OpRead)
	const path = "reset-offsets?name=billing&to=latest"
	page := g.as(t, "alice", "/console/"+path, http.StatusOK)
	require.NotContains(t, page, "payroll")
	require.Contains(t, page, "leaves out 1 topic")
	g.submit(t, path, hiddenFields(t, page), http.StatusOK, "1 partition were reset", by("alice"))
}

func TestADeadLetterDoesNotSendANewerRecord(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	now := time.Now()
	g.create(t, "orders", 1, &kgo.Record{Value: []byte("unrelated"), Timestamp: now})
	letter := func(at time.Time) *kgo.Record {
		return &kgo.Record{Timestamp: at, Headers: []kgo.RecordHeader{
			{Key: "__dlq.errors.topic", Value: []byte("orders")}, {Key: "__dlq.errors.partition", Value: []byte("0")}, {Key: "__dlq.errors.offset", Value: []byte("0")},
		}}
	}
	g.create(t, "dead", 1, letter(now.Add(-time.Millisecond)), letter(now))
	older := g.page(t, "message?name=dead&partition=0&offset=0")
	before := g.state(t)
	require.Contains(t, g.page(t, linkTo(t, older, "the original record")), "newer than the dead letter")
	for _, action := range []string{"Send the original to orders", "Edit and send the original to orders"} {
		_, _, page := g.exchange(t, http.MethodGet, "/console/"+linkTo(t, older, action), "")
		require.NotContains(t, page, `<form class="action"`)
		g.submit(t, linkTo(t, older, action), "topic=orders&value=v", http.StatusConflict, "newer than the dead letter")
	}
	require.ElementsMatch(t, strings.Fields(before), strings.Fields(g.state(t)))

	send := linkTo(t, g.page(t, "message?name=dead&partition=0&offset=1"), "Send the original to orders")
	require.Contains(t, words(g.page(t, send)), "Value unrelated")
	g.submit(t, send, "topic=orders", http.StatusOK, "at offset 1")
}

// A producer's clock may be ahead, and a copied record keeps its old timestamp.
func TestADeadLetterWithATimestampSendsExactlyThatRecord(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	produced := time.Now().Add(time.Minute)
	g.create(t, "orders", 1, &kgo.Record{Value: []byte("v"), Timestamp: produced})
	letter := func(original time.Time) *kgo.Record {
		r := new(kgo.Record)
		for name, value := range map[string]any{"topic": "orders", "partition": 0, "offset": 0, "timestamp": original.UnixMilli()} {
			r.Headers = append(r.Headers, kgo.RecordHeader{Key: "__dlq.errors." + name, Value: fmt.Append(nil, value)})
		}
		return r
	}
	g.create(t, "dead", 1, letter(produced.Add(time.Second)), letter(produced))
	send := func(offset string) string {
		return linkTo(t, g.page(t, "message?name=dead&partition=0&offset="+offset), "Send the original to orders")
	}
	g.submit(t, send("0"), "topic=orders", http.StatusConflict, "another timestamp")
	g.submit(t, send("1"), "topic=orders", http.StatusOK, "at offset 1")
}

func TestEditingIsForOneSourceTopic(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	g.create(t, "copies", 1)
	const path = "produce?name=copies&source=orders&partition=0&offset=0"
	form := g.opened(t, path) + "value=v"
	g.seedAgain(t)
	g.submit(t, path, form, http.StatusConflict, "deleted and created again")
}

func TestAnUntouchedFormProducesNothing(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "orders", 1)
	const path, untouched = "produce?name=orders", "key=&value=&headers=&partition="
	g.submit(t, path, g.opened(t, path)+untouched, http.StatusBadRequest, "the form is empty")
	_, next, _ := g.exchange(t, http.MethodPost, "/console/"+path, "value=v")
	next = strings.TrimPrefix(next, "/console/")
	g.submit(t, next, g.opened(t, next)+untouched, http.StatusOK, "was stored in partition 0 at offset 0")
	require.Equal(t, "orders partitions=1 end=1", g.state(t))
}

func TestATypedURLReportsNoSuccess(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	for _, path := range []string{
		"create-topic?name=new", "produce?name=orders&at-partition=0&at-offset=9", "edit-configs?name=orders", "add-partitions?name=orders",
		"empty-topic?name=orders", "delete-topic?name=orders", "reset-offsets?name=billing", "delete-group?name=billing", aSkip + "&at-partition=0&at-offset=3",
	} {
		require.NotContains(t, g.page(t, path+"&done=1"), "notice done", path)
	}
}

func TestAnOldOutcomeDoesNotCallALiveResourceDeleted(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	_, group, _ := g.exchange(t, http.MethodPost, "/console/delete-group?name=billing", "confirm=billing")
	_, topic, _ := g.exchange(t, http.MethodPost, "/console/delete-topic?name=orders", "confirm=orders")
	g.seedAgain(t)
	for _, location := range []string{group, topic} {
		page := g.page(t, strings.TrimPrefix(location, "/console/"))
		require.Contains(t, page, "exists. It was created after")
		require.NotContains(t, page, "was deleted")
	}
}
