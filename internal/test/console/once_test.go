package console

import (
	"context"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// opened loads a form, and returns its token and basis as the start of a query string.
func (g running) opened(t *testing.T, path string) string {
	page, hidden := g.page(t, path), url.Values{}
	for _, name := range []string{"token", "basis"} {
		hidden[name] = matches(`name="`+name+`" value="([^"]*)"`, page)
	}
	require.Len(t, hidden["token"], 1)
	return hidden.Encode() + "&"
}

// seedAgain deletes the topics, and creates "orders" and "billing" again.
func (g running) seedAgain(t *testing.T) {
	_, err := g.admin.DeleteTopics(t.Context(), "orders", "new")
	require.NoError(t, err)
	g.client = g.connect(t) // the old one remembers the topic's ID
	g.admin = kadm.NewClient(g.client)
	g.seed(t)
}

func TestEachFormWorksOnce(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ path, form, done, state string }{
		{"produce?name=orders", "value=v", "at offset 5 of the topic orders", "end=6"},
		{"send-again?" + aRecord, "topic=orders", "at offset 5 of the topic orders", "end=6"},
		{"create-topic", "topic=new", "was created", "new partitions"},
		{"edit-configs?name=orders", "set.retention.ms=1h", "retention.ms is now 1 hour", "retention.ms=3600000"},
		{"add-partitions?name=orders", "partitions=2", "now has 2 partitions", "partitions=2"},
		{"empty-topic?name=orders", "confirm=orders", "was emptied", "starts=5"},
		{"delete-topic?name=orders", "confirm=orders", "was deleted", "^starts=$"},
		{"reset-offsets?name=billing&to=earliest", "offsets=orders+0+0", "were reset", "orders/0=0"},
		{aSkip, "", "was skipped", "orders/0=4"},
		{"delete-group?name=billing", "confirm=billing", "was deleted", "end=5starts"},
	} {
		t.Run(c.path, func(t *testing.T) {
			g := run(t, acting())
			g.seed(t)
			state := func() string { return g.state(t) + "starts=" + g.starts(t, "orders") }
			form := g.opened(t, c.path) + c.form
			var clicks sync.WaitGroup
			var statuses [2]int
			var locations [2]string
			for i := range 2 {
				clicks.Go(func() { statuses[i], locations[i], _ = g.exchange(t, http.MethodPost, "/console/"+c.path, form) })
			}
			clicks.Wait()
			require.Equal(t, [2]int{http.StatusSeeOther, http.StatusSeeOther}, statuses)
			for _, location := range locations {
				require.Contains(t, words(g.page(t, strings.TrimPrefix(location, "/console/"))), c.done)
			}
			require.Regexp(t, c.state, state())

			g.seedAgain(t)
			before := state()
			g.submit(t, c.path, form, http.StatusOK, "only the first time had an effect")
			g.submit(t, c.path, form+"&other=value", http.StatusConflict, "already sent with other values")
			require.Equal(t, before, state())
		})
	}
}

// A browser cancels the first request of a double click.
func TestACanceledPostStillHasItsResult(t *testing.T) {
	t.Parallel()
	first, cancel := context.WithCancel(t.Context())
	defer cancel()
	var pages *console.Console
	// This must be middleware, because the context of a filter is never canceled.
	canceling := func(ctx context.Context, _ handler.Call, _ *kmsg.ProduceRequest, next plugin.Next[*kmsg.ProduceResponse]) (*kmsg.ProduceResponse, error) {
		cancel()
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		return next(ctx)
	}
	g := run(t, acting(), fx.Populate(&pages), plugin.New("canceling", plugin.Around(canceling)))
	g.create(t, "orders", 1)
	form := g.opened(t, "produce?name=orders") + "value=v"
	// A server notices a closed connection only after a while. So call the pages directly, with a context that is
	// certain to be canceled in the middle of the action.
	req := httptest.NewRequestWithContext(first, http.MethodPost, g.url+"/console/produce?name=orders", strings.NewReader(form))
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	pages.ServeHTTP(httptest.NewRecorder(), req)
	require.ErrorIs(t, first.Err(), context.Canceled, "the record has reached the middleware")
	g.submit(t, "produce?name=orders", form, http.StatusOK, "at offset 0")
	g.submit(t, "produce?name=orders", form, http.StatusOK, "only the first time had an effect")
	require.Equal(t, "orders partitions=1 end=1", g.state(t))
}

func TestAFormIsForOneTopicID(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	forms := map[string]string{
		"delete-topic?name=orders": "confirm=orders", "empty-topic?name=orders": "confirm=orders", "add-partitions?name=orders": "partitions=2",
		"edit-configs?name=orders": "set.retention.ms=1h", "produce?name=orders": "value=v", "send-again?" + aRecord: "topic=orders",
	}
	for path, typed := range forms {
		forms[path] = g.opened(t, path) + typed
	}
	g.seedAgain(t)
	for path, form := range forms {
		g.submit(t, path, form, http.StatusConflict, "deleted and created again")
	}
	require.Equal(t, seeded, g.state(t))
	require.Equal(t, "0", g.starts(t, "orders"))
}

func TestAFailedFormIsRepeatedOnlyIfCorrected(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "orders", 1)
	hidden := g.opened(t, "create-topic")
	g.submit(t, "create-topic", hidden+"topic=orders", http.StatusBadRequest, "TOPIC_ALREADY_EXISTS")
	_, err := g.admin.DeleteTopic(t.Context(), "orders")
	require.NoError(t, err)
	g.submit(t, "create-topic", hidden+"topic=orders", http.StatusBadRequest, "TOPIC_ALREADY_EXISTS")
	require.Empty(t, g.state(t))
	g.submit(t, "create-topic", hidden+"topic=other", http.StatusOK, "was created")

	restarted := run(t, acting())
	restarted.submit(t, "create-topic", hidden+"topic=other", http.StatusConflict, "from before a restart")
}

func TestConfigsThatDeleteRecordsNeedConsent(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "empty", 1)
	g.submit(t, "edit-configs?name=empty", "set.retention.ms=7", http.StatusOK, "retention.ms is now 7 ms")
	g.create(t, "orders", 2, &kgo.Record{Partition: 1, Key: []byte("k"), Timestamp: time.Now().Add(-2 * time.Hour)})
	const path = "edit-configs?name=orders"
	g.submit(t, path, "set.retention.ms=3h&set.retention.bytes=1GiB", http.StatusOK, "2 configs were changed")
	before := g.state(t)
	for form, reason := range map[string]string{
		"set.retention.ms=7": "retention.ms of 7 ms", "set.retention.ms=1h": "retention.ms of 1 hour",
		"set.retention.bytes=1": "retention.bytes of", "set.cleanup.policy=compact": "last record of each key",
	} {
		g.submit(t, path, form, http.StatusConflict, reason)
	}
	_, _, page := g.exchange(t, http.MethodPost, "/console/"+path, "set.retention.ms=1h")
	consent := "&consent=" + url.QueryEscape(matches(`name="consent" value="([^"]*)"`, page)[0])
	g.submit(t, path, "set.retention.ms=7"+consent, http.StatusConflict, "has not been saved")
	require.ElementsMatch(t, strings.Fields(before), strings.Fields(g.state(t)))
	g.submit(t, path, "set.retention.ms=1h"+consent, http.StatusOK, "retention.ms is now 1 hour")
}

func TestTheQuestionKnowsFromWhenRetentionCounts(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "orders", 1, &kgo.Record{Timestamp: time.Now().Add(-60 * 24 * time.Hour)})
	const path = "edit-configs?name=orders"
	// The default keeps this record for seven days, and so does every longer retention.
	g.submit(t, path, "set.retention.ms=7d", http.StatusOK, "is now 7 days")
	g.submit(t, path, "was.retention.ms=7d&set.retention.ms=6d", http.StatusConflict, "loses its records whose timestamps are older than that.")
	g.submit(t, path, "was.retention.ms=7d&set.retention.ms=30d", http.StatusOK, "is now 30 days")
	g.submit(t, path, "was.retention.ms=30d&set.retention.ms=", http.StatusConflict, "once they have been stored for a week")
}

func TestTheBackButtonFillsInNoForm(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	require.Contains(t, g.page(t, "produce?name=orders"), `method="post" autocomplete="off"`)
}

func TestSearchTakesWhatUsersPaste(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "orders", 1,
		&kgo.Record{Key: []byte("k-1"), Value: []byte(`{"id": 1234}`), Headers: []kgo.RecordHeader{{Key: "trace-id", Value: []byte("tr-1")}}},
		&kgo.Record{Value: []byte(`{"id": 12345}`), Headers: []kgo.RecordHeader{{Key: "trace-id", Value: []byte("tr-1a")}, {Key: "old-trace-id", Value: []byte("tr-1")}}},
		kgo.StringRecord(`{"id": 1234.5}`))
	for _, search := range []string{"trace-id: tr-1", "trace-id=tr-1", "trace-id:tr-1", `Trace-ID == "TR-1"`, "k-1 ", `"id": 1234`} {
		require.Equal(t, []string{"0"}, matches(listedOffset, g.page(t, "messages?name=orders&search="+url.QueryEscape(search))), search)
	}
	require.Len(t, matches(listedOffset, g.page(t, "messages?name=orders&search=1234")), 3)
	for _, search := range []string{"tr-1", "trace-", "trace-id:"} {
		require.Len(t, matches(listedOffset, g.page(t, "messages?name=orders&search="+search)), 2, search)
	}
}

func TestAGroupThatHasNotCommittedIsShown(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.seed(t)
	g.create(t, "other", 1)
	member := g.connect(t, kgo.ConsumerGroup("fresh"), kgo.ClientID("reader"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit())
	require.NoError(t, member.PollFetches(t.Context()).Err())
	require.Contains(t, words(g.page(t, "topic?name=orders")), "fresh 5")
	require.NotContains(t, g.page(t, "topic?name=other"), "fresh")
	require.Regexp(t, `Commit time orders 0 5 .* reader-[0-9a-f]{8}`, words(g.page(t, "group?name=fresh")))
}

func TestAFilteredViewSaysSo(t *testing.T) {
	t.Parallel()
	g := runWithLogin(t)
	g.seed(t)
	g.allow(t, "bob", kadm.NewACLs().Clusters(), kadm.OpDescribe)
	for _, path := range []string{"/console/", "/console/groups"} {
		page := g.as(t, "bob", path, http.StatusOK)
		require.Contains(t, page, "This view is filtered")
		require.NotRegexp(t, "No group lags|There are no groups", page)
	}
	require.NotContains(t, run(t).page(t, ""), "This view is filtered")
}

func TestGoingBackAfterASkipReportsNoFailure(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	g.submit(t, aSkip, "", http.StatusOK, "was skipped")
	_, _, page := g.exchange(t, http.MethodGet, "/console/"+aSkip, "")
	require.Contains(t, words(page), "That is not possible. orders/0: the group is already past offset 3")
}
