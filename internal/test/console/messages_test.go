package console

import (
	"context"
	"errors"
	"fmt"
	"html"
	"net/http"
	"net/http/httptest"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/plugin"
)

// running is a gateway with an admin listener, and a client of it.
type running struct {
	addr, url string
	client    *kgo.Client
	admin     *kadm.Client
}

func run(t *testing.T, opts ...gatewaytest.Option) (g running) {
	g.addr = gatewaytest.Start(t, append([]gatewaytest.Option{gatewaytest.Admin(&g.url)}, opts...)...)
	g.client = g.connect(t)
	g.admin = kadm.NewClient(g.client)
	return g
}

func (g running) connect(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(g.addr), kgo.RecordPartitioner(kgo.ManualPartitioner()))...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

func (g running) create(t *testing.T, topic string, partitions int32, records ...*kgo.Record) {
	_, err := g.admin.CreateTopic(t.Context(), partitions, 1, nil, topic)
	require.NoError(t, err)
	for _, r := range records {
		r.Topic = topic
	}
	require.NoError(t, g.client.ProduceSync(t.Context(), records...).FirstErr())
}

func (g running) page(t *testing.T, path string) string { return page(t, g.url+"/console/"+path) }

// Patterns for what the message browser has on a record's line.
const (
	listedOffset = `aria-label="Offset (\d+)"`
	listedValue  = `class="preview"[^>]*>(value-\d+)<`
)

// matches returns the first group of every match.
func matches(pattern, page string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(page, -1) {
		found = append(found, html.UnescapeString(m[1]))
	}
	return found
}

// words returns the text of a page's main part.
func words(page string) string {
	_, page, _ = strings.Cut(page, "<main")
	return html.UnescapeString(strings.Join(strings.Fields(regexp.MustCompile(`<[^>]*>`).ReplaceAllString(page, " ")), " "))
}

// numbered returns the values from one number to another, in either direction.
func numbered(from, to int) (values []string) {
	for n, step := from, min(max(to-from, -1), 1); ; n += step {
		if values = append(values, fmt.Sprint("value-", n)); n == to {
			return values
		}
	}
}

func TestMessagesOnEachBackend(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, opts ...gatewaytest.Option) {
		g := run(t, append(opts, gatewaytest.Config(func(c *app.Config) {
			c.Storage.Compaction.Interval, c.Iggy.Compaction.Interval = 100*time.Millisecond, 100*time.Millisecond
		}))...)
		t.Run("paging", g.testPaging)
		t.Run("compaction", g.testCompaction)
		t.Run("contents", g.testContents)
		t.Run("transactions", g.testTransactions)
		t.Run("search", g.testSearch)
		t.Run("follow", g.testFollow)
		t.Run("download", g.testDownload)
		t.Run("no side effects", g.testNoSideEffects)
	}
	t.Run("embedded", func(t *testing.T) { test(t) })
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) { test(t, gatewaytest.Iggy(start(t).Address(), "console")) })
}

func (g running) testPaging(t *testing.T) {
	began := time.Now().Add(-time.Hour).Truncate(time.Second).UTC()
	var records []*kgo.Record
	for n, value := range numbered(0, 59) {
		records = append(records, &kgo.Record{Partition: int32(n % 2), Value: []byte(value), Timestamp: began.Add(time.Duration(n) * time.Second)})
	}
	g.create(t, "paged", 3, records...)
	values := func(page string) []string { return matches(listedValue, page) }
	follow := func(from, label string) string {
		links := matches(`href="([^"]*)" rel="\w+">`+label, from)
		require.Len(t, links, 1, label)
		return page(t, g.url+links[0])
	}

	newest := g.page(t, "messages?name=paged")
	require.Equal(t, numbered(59, 35), values(newest))
	require.NotContains(t, newest, ">Newer<")
	second := follow(newest, "Older")
	require.Equal(t, numbered(34, 10), values(second))
	require.Equal(t, numbered(59, 35), values(follow(second, "Newer")))
	last := follow(second, "Older")
	require.Equal(t, numbered(9, 0), values(last))
	require.NotContains(t, last, ">Older<")

	require.Equal(t, numbered(0, 24), values(g.page(t, "messages?name=paged&from=oldest")))
	atTime := g.page(t, "messages?name=paged&time="+began.Add(41*time.Second).Format(time.RFC3339))
	require.Equal(t, numbered(41, 59), values(atTime))
	require.Equal(t, numbered(16, 40), values(follow(atTime, "Older")))
	require.Equal(t, []string{"value-57", "value-59"}, values(g.page(t, "messages?name=paged&partition=1&offset=028")))
	require.Contains(t, g.page(t, "messages?name=paged&time=2200-01-01"), "no records at or after that time")
	require.Contains(t, g.page(t, "messages?name=paged&partition=1&offset=1,000"), "no records at or after offset 1000")
	require.Contains(t, g.page(t, "messages?name=paged&partition=2"), "There are no records.")

	var before kadm.Offsets
	before.AddOffset("paged", 0, 28, -1)
	_, err := g.admin.DeleteRecords(t.Context(), before)
	require.NoError(t, err)
	trimmed := g.page(t, "messages?name=paged&partition=0&offset=3")
	require.Equal(t, []string{"value-56", "value-58"}, values(trimmed))
	require.Contains(t, trimmed, "Offset 3 has been deleted.")
	require.Equal(t, []string{"value-58", "value-56"}, values(g.page(t, "messages?name=paged&partition=0")))
	status, _ := request(t, g.url+"/console/message?name=paged&partition=0&offset=27", "")
	require.Equal(t, http.StatusNotFound, status)
}

func (g running) testCompaction(t *testing.T) {
	_, err := g.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{
		"cleanup.policy": new("compact"), "segment.ms": new("100"), "min.cleanable.dirty.ratio": new("0"),
	}, "compacted")
	require.NoError(t, err)
	keyed := func(key string) *kgo.Record {
		return &kgo.Record{Topic: "compacted", Key: []byte(key), Value: []byte("value")}
	}
	records := []*kgo.Record{keyed("once")}
	for range 500 {
		records = append(records, keyed("often"))
	}
	require.NoError(t, g.client.ProduceSync(t.Context(), records...).FirstErr())
	require.EventuallyWithT(t, func(c *assert.CollectT) {
		require.NoError(c, g.client.ProduceSync(t.Context(), keyed("roll")).FirstErr()) // ends the active segment
		require.Contains(c, g.page(t, "messages?name=compacted&from=oldest"), "No records at offsets 1 to 499")
	}, time.Minute, 100*time.Millisecond)
	offsets := func(query string) []string {
		return matches(listedOffset, g.page(t, "messages?name=compacted&"+query))
	}
	require.Equal(t, []string{"500", "0"}, offsets("before=501"))
	require.Equal(t, []string{"0"}, offsets("before=300"))
	require.Equal(t, "500", offsets("offset=7")[0])
}

func (g running) testContents(t *testing.T) {
	g.create(t, "contents", 1,
		&kgo.Record{Key: []byte{}, Value: nil, Headers: []kgo.RecordHeader{{Key: "h", Value: nil}, {Key: "h", Value: []byte{}}}},
		&kgo.Record{Key: []byte(script), Value: []byte("\u202eexe"), Headers: []kgo.RecordHeader{{Key: script, Value: []byte{0xff, 0}}}},
		&kgo.Record{Value: []byte(`{"a":1}`)},
		&kgo.Record{Value: []byte(strings.Repeat("x", 200<<10)), Headers: make([]kgo.RecordHeader, 120)},
	)
	list := g.page(t, "messages?name=contents")
	for _, want := range []string{
		"empty tombstone Key empty Value null Headers h null h empty", "Key " + script + ` Value \u202e exe Headers ` + script + " ff 00",
		`null {"a":1} Key null Value { "a" : 1 }`, "first 2,048 of 204,800 bytes", "and 112 more headers",
	} {
		require.Contains(t, words(list), want)
	}
	require.NotContains(t, list, "<script>window")
	require.NotContains(t, list, "\u202e")
	require.Less(t, len(list), 16<<10)
	require.Contains(t, words(g.page(t, "messages?name=contents&format=hex")), "7b 22 61 22 3a 31 7d")
	require.Contains(t, words(g.page(t, "messages?name=contents&format=text")), `\xff\x00`)
	require.Contains(t, words(g.page(t, "messages?name=contents&format=json")), `{ "a" : 1 }`)
	require.Contains(t, words(g.page(t, "message?name=contents&partition=0&offset=2")), `{ "a" : 1 }`)
	require.Contains(t, words(g.page(t, "message?name=contents&partition=0&offset=3")), "first 131,072 of 204,800 bytes")
}

func TestRecordPageShowsLongHeaders(t *testing.T) {
	t.Parallel()
	g := run(t)
	trace := strings.Repeat("\tat org.example.Listener.run(Listener.java:1)\n", 500) + "Caused by: no such customer"
	huge := []byte(strings.Repeat("x", 200<<10))
	g.create(t, "letters", 1,
		&kgo.Record{Headers: []kgo.RecordHeader{{Key: "trace", Value: []byte(trace)}}},
		&kgo.Record{Headers: []kgo.RecordHeader{{Key: "a", Value: huge}, {Key: "b", Value: huge}, {Key: "c", Value: []byte("whole")}}})

	require.Contains(t, g.page(t, "message?name=letters&partition=0&offset=0"), "Caused by: no such customer")
	require.NotContains(t, g.page(t, "messages?name=letters"), "Caused by")

	bounded := words(g.page(t, "message?name=letters&partition=0&offset=1"))
	require.Equal(t, []string{"132,096", "1,024"}, matches(`first (\S+) of 204,800 bytes`, bounded))
	require.Contains(t, bounded, "c whole")
}

func TestCountOfACompactedTopicIsQualified(t *testing.T) {
	t.Parallel()
	g := run(t)
	_, err := g.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": new("compact")}, "table")
	require.NoError(t, err)
	require.NoError(t, g.client.ProduceSync(t.Context(), &kgo.Record{Topic: "table", Key: []byte("k")}).FirstErr())
	require.Contains(t, words(g.page(t, "topic?name=table")), "1 record before compaction")
}

func (g running) testTransactions(t *testing.T) {
	g.create(t, "transactions", 1)
	producer := g.connect(t, kgo.TransactionalID("console"), kgo.DefaultProduceTopic("transactions"))
	for _, value := range []string{"kept", "dropped", "open"} {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
		if value != "open" {
			require.NoError(t, producer.EndTransaction(t.Context(), value == "kept"))
		}
	}
	list := g.page(t, "messages?name=transactions&from=oldest")
	require.Equal(t, []string{"committed", "commit marker", "aborted", "abort marker", "pending"}, slices.Compact(matches(`class="tag[^>]*>([^<]*)`, list)))
	require.Equal(t, []string{"kept", "dropped", "open"}, matches(`class="data[^>]*>([^<]*)`, list))
	require.Contains(t, words(g.page(t, "message?name=transactions&partition=0&offset=2")), "Transaction aborted")
}

func (g running) testNoSideEffects(t *testing.T) {
	for _, path := range []string{"messages?name=absent", "message?name=absent&partition=0&offset=0", "messages"} {
		status, _ := request(t, g.url+"/console/"+path, "")
		require.Equal(t, http.StatusNotFound, status, path)
	}
	topics, err := g.admin.ListTopics(t.Context())
	require.NoError(t, err)
	require.NotContains(t, topics.Names(), "absent")
	groups, err := g.admin.ListGroups(t.Context())
	require.NoError(t, err)
	require.Empty(t, groups)
}

func TestTheBrowserIsNoWayAroundAFilter(t *testing.T) {
	t.Parallel()
	mask := plugin.New("mask", plugin.Filter{Topics: []string{"masked", "failing"}, Fetch: func(ctx context.Context, call handler.Call, r *plugin.Record) error {
		switch {
		case call.Principal.Name != "ANONYMOUS", call.Listener.Name == "default", call.Allowed(ctx, kmsg.ACLOperationAlter, kmsg.ACLResourceTypeTopic, r.Topic):
			return nil // each of these is trusted
		case r.Topic == "failing":
			return fmt.Errorf("cannot mask %q", r.Value)
		case string(r.Key) == "hide":
			return plugin.Reject("hidden")
		}
		r.Value, r.Headers = []byte("***"), nil
		return nil
	}})
	type response = *kmsg.FetchResponse
	deny := plugin.New("deny", plugin.Around(func(ctx context.Context, _ handler.Call, req *kmsg.FetchRequest, next plugin.Next[response]) (response, error) {
		resp, err := next(ctx)
		if err == nil && req.Topics[0].Topic == "denied" {
			resp.Topics[0].Partitions[0].ErrorCode = kerr.TopicAuthorizationFailed.Code
		}
		return resp, err
	}))
	g := run(t, mask, deny)
	for _, topic := range []string{"masked", "failing", "denied"} {
		secret := func(key string) *kgo.Record {
			return &kgo.Record{Key: []byte(key), Value: []byte("secret"), Headers: []kgo.RecordHeader{{Key: "secret"}}}
		}
		g.create(t, topic, 1, secret("first"), secret("hide"), secret("last"))
	}
	for path, want := range map[string]struct {
		status int
		text   string
	}{
		"messages?name=masked":                       {http.StatusOK, "Open the record No records at offset 1 0 "},
		"messages?name=masked&partition=0":           {http.StatusOK, "last *** Key last Value ***"},
		"messages?name=masked&time=0":                {http.StatusOK, "from these plugins: mask , deny"},
		"message?name=masked&partition=0&offset=0":   {http.StatusOK, "Value ***"},
		"message?name=masked&partition=0&offset=1":   {http.StatusNotFound, "no record at offset 1"},
		"messages?name=masked&search=secre":          {http.StatusOK, "0 matches in 3 offsets"},
		"messages?name=masked&since=0":               {http.StatusOK, "Open the record No records at offset 1 0 "},
		"download?name=masked&partition=0&offset=1":  {http.StatusNotFound, "no record at offset 1"},
		"download?name=failing&partition=0&offset=0": {http.StatusInternalServerError, "Fetch failed"},
		"messages?name=failing":                      {http.StatusInternalServerError, "Fetch failed"},
		"messages?name=denied":                       {http.StatusForbidden, "TOPIC_AUTHORIZATION_FAILED"},
		"message?name=failing&partition=0&offset=0":  {http.StatusInternalServerError, "Fetch failed"},
	} {
		status, body := request(t, g.url+"/console/"+path, "")
		require.Equal(t, want.status, status, path)
		require.Contains(t, words(body), want.text, path)
		require.NotContains(t, body, "secret", path)
	}
	require.Equal(t, "***", g.page(t, "download?name=masked&partition=0&offset=0&part=value"))
	require.NotContains(t, g.page(t, "download?name=masked&partition=0&offset=0"), "secret")
}

// The worst records that fit the limits cost a page a fixed multiple of their bytes.
func TestJSONOfAnyShapeStaysSmall(t *testing.T) {
	t.Parallel()
	g := run(t)
	values := []string{
		"[" + strings.Repeat("1,", 60_000) + "1]",
		strings.Repeat("[", 9000) + strings.Repeat("]", 9000),
		"[" + strings.Repeat("[[[1]]],", 16_000) + "1]",
	}
	for i, value := range values {
		topic := fmt.Sprint("shape-", i)
		g.create(t, topic, 1, kgo.StringRecord(value))
		list := g.page(t, "messages?name="+topic)
		require.Contains(t, list, "data-json", i)
		require.Less(t, len(list), 64<<10, i)
		record := g.page(t, "message?partition=0&offset=0&name="+topic)
		require.Less(t, len(record), 1<<20, i)
		require.Contains(t, strings.ReplaceAll(words(record), " ", ""), value, i)
	}
}

func TestInvalidMessageQueries(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	for query, want := range map[string]string{
		"offset=x": `offset: "x"`, "offset=-1": "offset: -1 is negative", "time=12/03/2026": "is ambiguous", "offset=1&time=0": "not both",
		"partition=12": "last partition is 11", "partition=-1": "does not exist", "format=xml": "format:", "before=1.2": "start again",
		"after=x&partition=0": "invalid position", "time=%3Cb%3E": `"<b>" is not a time`,
		"search=a&in=topics": "search in:", "since=1": "start again",
	} {
		response := get(t, s, "/console/messages?name=orders&"+query)
		require.Equal(t, http.StatusBadRequest, response.Code, query)
		require.Contains(t, words(response.Body.String()), want, query)
		require.Contains(t, response.Body.String(), "<form", query)
	}
	for _, position := range []string{"before=-9223372036854775808", "after=9223372036854775807", "offset=9223372036854775807"} {
		require.Equal(t, http.StatusOK, get(t, s, "/console/messages?name=orders&partition=0&"+position).Code, position)
	}
}

func TestManyPartitionsAreNotMerged(t *testing.T) {
	t.Parallel()
	s, store := demoSources(t), demoData(t)
	store.add(t, "wide", 65, 100, nil)
	s.Store, s.Sensitive = store, demoSensitive(store)
	require.Contains(t, get(t, s, "/console/messages?name=wide").Body.String(), "Partition 0 (offsets 0 to 99)")
	require.Contains(t, get(t, s, "/console/messages?name=wide&partition=64").Body.String(), "Partition 64 (offsets")
}

// blocked is a Fetch handler that waits until its request ends.
type blocked struct {
	handler.Handler
	calls atomic.Int64
}

func (b *blocked) Handle(ctx context.Context, _ handler.Call, _ kmsg.Request) (kmsg.Response, error) {
	b.calls.Add(1)
	<-ctx.Done()
	return nil, errors.New("gave up")
}

func TestTwoPagesReadRecordsAtOnce(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	fetch := &blocked{Handler: s.Sensitive.Fetch}
	s.Sensitive.Fetch = fetch
	synctest.Test(t, func(t *testing.T) {
		pages, err := console.New(s)
		require.NoError(t, err)
		status := func(path string) int {
			response := httptest.NewRecorder()
			pages.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), "GET", path, nil))
			return response.Code
		}
		var windows sync.WaitGroup
		statuses := make([]int, 10)
		for i := range statuses {
			windows.Go(func() { statuses[i] = status("/console/messages?name=orders") })
		}
		synctest.Wait()
		require.EqualValues(t, 2, fetch.calls.Load())
		require.Equal(t, http.StatusOK, status("/console/topics"))
		windows.Wait()
		for _, got := range statuses {
			require.Equal(t, http.StatusGatewayTimeout, got)
		}
	})
}

func TestTwoPagesRenderRecordsAtOnce(t *testing.T) {
	t.Parallel()
	s := demoSources(t)
	synctest.Test(t, func(t *testing.T) {
		var rendering atomic.Int64
		proceed := make(chan struct{})
		s.Now = func() time.Time { // for the page's footer
			rendering.Add(1)
			<-proceed
			return demoNow
		}
		pages, err := console.New(s)
		require.NoError(t, err)
		var windows sync.WaitGroup
		for range 5 {
			windows.Go(func() {
				response := httptest.NewRecorder()
				pages.ServeHTTP(response, httptest.NewRequestWithContext(t.Context(), "GET", "/console/messages?name=orders&partition=0", nil))
				assert.Equal(t, http.StatusOK, response.Code)
			})
		}
		synctest.Wait()
		assert.EqualValues(t, 2, rendering.Load())
		close(proceed)
		windows.Wait()
	})
}
