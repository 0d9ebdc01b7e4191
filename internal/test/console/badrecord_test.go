package console

import (
	"fmt"
	"net/http"
	"net/url"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// starts lists the start offsets of a topic's partitions, or nothing if it does not exist.
func (g running) starts(t *testing.T, topic string) (text string) {
	listed, _ := g.admin.ListStartOffsets(t.Context(), topic)
	for _, o := range listed.Offsets().Sorted() {
		text += fmt.Sprint(o.At, " ")
	}
	return strings.TrimSpace(text)
}

// linkTo returns the path of a page's link with a text.
func linkTo(t *testing.T, page, text string) string {
	t.Helper()
	links := matches(`href="/console/([^"]*)"[^>]*>`+text+`<`, page)
	require.Len(t, links, 1, "links to %q in %s", text, words(page))
	return links[0]
}

// seedJobs creates the topic "jobs" with three partitions of three records. The group "billing" has
// read the first of each.
func (g running) seedJobs(t *testing.T) {
	var (
		records []*kgo.Record
		offsets kadm.Offsets
	)
	for i := range int32(9) {
		records = append(records, &kgo.Record{Partition: i % 3, Value: fmt.Append(nil, "job-", i)})
		offsets.AddOffset("jobs", i%3, 1, -1)
	}
	g.create(t, "jobs", 3, records...)
	require.NoError(t, g.admin.CommitAllOffsets(t.Context(), "billing", offsets))
}

func TestAResetOfSomePartitions(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seedJobs(t)
	preview := func(query string) string {
		_, page := request(t, g.url+"/console/reset-offsets?name=billing&to=shift&value=1&"+query, "")
		return page
	}
	require.Equal(t, []string{"jobs 1 2\n"}, matches(`name="offsets" value="([^"]*)"`, preview("partition=1")))
	require.Equal(t, []string{"jobs 0 2\njobs 2 2\n"}, matches(`name="offsets" value="([^"]*)"`, preview("topic=jobs&partition=0,+2,0")))
	g.seed(t)
	for query, want := range map[string]string{
		"partition=1": "choose their topic", "topic=jobs&partition=3": "no partition 3 of jobs", "topic=jobs&partition=1,": "partitions: ",
	} {
		require.Contains(t, words(preview(query)), want)
		require.NotContains(t, preview(query), `name="offsets"`)
	}
}

func TestSkippingARecord(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seedJobs(t)
	links := matches(`href="/console/(message\?[^"]*)"`, g.page(t, "group?name=billing"))
	require.Len(t, links, 3)
	record := g.page(t, links[1])
	require.Contains(t, record, "job-4")
	skip := linkTo(t, record, "Skip this record")
	preview := words(g.page(t, skip))
	require.Contains(t, preview, "jobs 1 1 2 3")
	require.Contains(t, preview, "members must stop first")
	require.NotContains(t, preview, "also skips")

	// The group stays known while the user looks further on.
	later := g.page(t, linkTo(t, g.page(t, linkTo(t, record, "Messages")), "2"))
	require.Contains(t, words(g.page(t, linkTo(t, later, "Skip this record"))), "This also skips 1 earlier offset")

	g.submit(t, skip, "offsets=jobs+0+3", http.StatusOK, "continue at offset 2 of partition 1")
	g.submit(t, skip, "", http.StatusBadRequest, "already past offset 1")
	g.submit(t, "skip-record?name=billing&topic=jobs&offset=1", "", http.StatusNotFound, "does not name an offset")
	g.submit(t, "skip-record?name=billing&topic=jobs&partition=0&offset=3", "", http.StatusBadRequest, "no record at offset 3")
	require.Contains(t, g.state(t), "billing:jobs/0=1 billing:jobs/1=2 billing:jobs/2=1")
}

func TestSkippingWaitsForTheMembers(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	require.NoError(t, g.connect(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit()).PollFetches(t.Context()).Err())
	page := g.page(t, aSkip)
	require.Regexp(t, "orders 0 3 4 5 The group has 1 member. Stop it first", words(page))
	require.NotContains(t, page, "Skip the record")
	g.submit(t, aSkip, "", http.StatusBadRequest, "The group has members")
	require.Equal(t, seeded, g.state(t))
}

func TestAGroupStandsAtARecordAndNotAtAMarker(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "orders", 1)
	producer := g.connect(t, kgo.TransactionalID("checkout"))
	for _, r := range numberedRecords("orders", 0, 1) {
		require.NoError(t, producer.BeginTransaction())
		require.NoError(t, producer.ProduceSync(t.Context(), r).FirstErr())
		require.NoError(t, producer.EndTransaction(t.Context(), kgo.TryCommit))
	}
	g.commit(t, "billing", "orders", 1)
	record := g.page(t, linkTo(t, g.page(t, "group?name=billing"), "1"))
	require.Regexp(t, "Partition 0, offset 2 .* value-1", words(record))
	require.NotContains(t, record, `aria-label="Actions"`, "the console is read-only")
	g.commit(t, "billing", "orders", 4)
	require.NotContains(t, g.page(t, "group?name=billing"), "/console/message")
}

func TestAGroupLinksToNoDeletedRecord(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seedJobs(t)
	var starts kadm.Offsets
	starts.AddOffset("jobs", 0, 2, -1)
	_, err := g.admin.DeleteRecords(t.Context(), starts)
	require.NoError(t, err)
	require.Contains(t, g.page(t, matches(`href="/console/(message\?[^"]*)"`, g.page(t, "group?name=billing"))[0]), "job-6")
	g.submit(t, "empty-topic?name=jobs", "confirm=jobs", http.StatusOK, "was emptied")
	require.NotContains(t, g.page(t, "group?name=billing"), "/console/message")
}

func TestEditingWarnsOfCarriageReturns(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "lines", 1, kgo.StringRecord("a\r\nb"), kgo.StringRecord("a\nb"))
	const edit = "produce?name=lines&source=lines&partition=0&offset="
	require.Contains(t, g.page(t, edit+"0"), "carriage returns")
	require.NotContains(t, g.page(t, edit+"1"), "carriage returns")
}

func TestChangesToOffsetsAreAudited(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.InfoLevel)
	g := run(t, acting(), fx.Decorate(func() *zap.Logger { return zap.New(core) }))
	g.seed(t)
	_, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 3}}},
	}}).RequestWith(t.Context(), g.client)
	require.NoError(t, err)
	logs.TakeAll()

	g.commit(t, "billing", "orders", 3) // a consumer's commit is no administrative change
	g.submit(t, aSkip, "", http.StatusOK, "was skipped")
	g.submit(t, "reset-offsets?name=billing", "offsets=orders+0+1%0Agone+0+2", http.StatusServiceUnavailable, "only 1 of 2")
	g.submit(t, strings.Replace(aSkip, "billing", "workers", 1), "", http.StatusOK, "was skipped")
	g.submit(t, "delete-group?name=workers", "confirm=workers", http.StatusOK, "was deleted")
	_, err = g.admin.DeleteOffsets(t.Context(), "billing", kadm.TopicsSet{"orders": {0: {}}})
	require.NoError(t, err)
	g.submit(t, "empty-topic?name=orders", "confirm=orders", http.StatusOK, "was emptied")
	var lines []string
	for _, entry := range logs.FilterMessage("a change was requested").All() {
		f := entry.ContextMap()
		lines = append(lines, fmt.Sprint(f["api"], " ", f["resource"], " ", f["details"], " ", f["outcome"], " ", f["listener"] == "admin.console"))
	}
	require.Equal(t, []string{
		"OffsetCommit billing [topic orders partition 0 to offset 4] made true",
		"OffsetCommit billing [topic orders partition 0 to offset 1] made true",
		"OffsetCommit billing [topic gone partition 0 to offset 2] refused true",
		"AlterShareGroupOffsets workers [topic orders partition 0 to offset 4] made true",
		"DeleteGroups workers <nil> made true",
		"OffsetDelete billing [topic orders partition 0] made false",
		"DeleteRecords orders [partition 0 before offset -1] made true",
	}, lines)
}

func TestEmptyingATopic(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, opts ...fx.Option) {
		g := run(t, append(opts, acting())...)
		g.seedJobs(t)
		g.submit(t, "empty-topic?name=jobs", "confirm=job", http.StatusBadRequest, "nothing was deleted")
		require.Equal(t, "0 0 0", g.starts(t, "jobs"))
		g.submit(t, "empty-topic?name=jobs", "confirm=jobs", http.StatusOK, "was emptied")
		require.Equal(t, "3 3 3", g.starts(t, "jobs"))
		g.submit(t, "create-topic", "topic=table&set.cleanup.policy=compact", http.StatusOK, "was created")
		g.submit(t, "empty-topic?name=table", "confirm=table", http.StatusBadRequest, "together with retention.ms=-1 and retention.bytes=-1")
	}
	t.Run("memory", func(t *testing.T) { test(t) })
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) { test(t, gatewaytest.Iggy(start(t).Address(), "emptied")) })
}

func TestEmptyingATopicOnSeveralGateways(t *testing.T) {
	t.Parallel()
	node := nodesOf(t, iggytest.StandIn(t).Address())
	controller := run(t, node(1), acting())
	run(t, node(2))
	controller.createOnTwo(t, "orders")
	require.NoError(t, controller.client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders"}, &kgo.Record{Topic: "orders", Partition: 1}).FirstErr())
	controller.submit(t, "empty-topic?name=orders", "confirm=orders", http.StatusOK, "was emptied")
	require.Equal(t, "1 1", controller.starts(t, "orders"))
}

func TestSearchSaysHowItWasRead(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "events", 1, kgo.KeyStringRecord("k1", `{"id":731,"items":[{"sku":5},{"sku":88}]}`))
	for search, want := range map[string]string{
		"id == 731":        "keys, values and headers for JSON in which $.id is 731 , and for the text id == 731 , ignoring case. 1 match in 1 offset.",
		"$.items[].sku=88": "$.items.sku is 88 .* 1 match",
		"value.id=='731'":  "$.value.id is the string 731 .* 0 matches",
		"id=731 AND n=5":   "compares one field, and has no other operators. 0 matches",
		"key == 'K1'":      "1 match",
		"id>700":           "headers for the text id>700 , ignoring case. To compare a JSON field.* 0 matches",
	} {
		require.Regexp(t, strings.ReplaceAll(want, "$", `\$`), words(g.page(t, "messages?name=events&search="+url.QueryEscape(search))))
	}
}

func TestSearchCoversAWideTopic(t *testing.T) {
	t.Parallel()
	g := run(t)
	records := numberedRecords("", 0, 29) // more than a page, in the second range
	for _, r := range records {
		r.Partition = 64
	}
	g.create(t, "wide", 129, append(records, &kgo.Record{Partition: 128, Value: []byte("value-last")})...)
	first := g.page(t, "messages?name=wide&search=value-")
	require.Regexp(t, "Partitions 0 to 63 of 129.* Not searched yet: 65 more partitions", words(first))
	require.NotContains(t, first, `id="follow"`, "it would follow only some partitions")
	for _, query := range []string{"", "&from=oldest", "&offset=0"} {
		found, last := g.searchAll(t, "name=wide&search=value-"+query)
		require.Len(t, found, 31, query)
		require.Regexp(t, `1 match in 1 offset \(31 in 31 with the earlier steps\). There are no \w+ records to search`, last)
	}
	found, _ := g.searchAll(t, "name=wide&search=value-&partition=128")
	require.Len(t, found, 1)
	status, _ := request(t, g.url+"/console/messages?name=wide&search=a&first=129", "")
	require.Equal(t, http.StatusBadRequest, status)
}

func TestTheFormForConfigsIsReadable(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.submit(t, "create-topic", "topic=orders&set.retention.ms=unlimited&set.segment.ms=Unlimited&set.retention.bytes=10GiB&set.flush.ms=1001", http.StatusOK, "was created")
	require.Equal(t, "orders partitions=1 end=0 flush.ms=1001 retention.bytes=10737418240 retention.ms=-1 segment.ms=9223372036854775807", g.state(t))
	effective, inert, _ := strings.Cut(g.page(t, "edit-configs?name=orders"), "<details")
	require.Equal(t, []string{"retention.ms", "retention.bytes", "cleanup.policy"}, matches(`name="set\.([^"]*)"`, effective)[:3])
	require.Equal(t, []string{"unlimited", "10GiB", "unlimited", "1001"}, matches(`name="set\.[^"]*" value="([^"]+)"`, effective))
	require.Contains(t, effective, `name="set.delete.retention.ms" value="" placeholder="1d"`)
	require.NotContains(t, effective, "does not act on it")
	require.Contains(t, inert, "set.preallocate")
	require.NotContains(t, effective+g.page(t, "topic?name=orders"), "9223372036854775807")
	g.submit(t, "edit-configs?name=orders", "was.retention.bytes=10GiB&set.retention.bytes=10GiB&set.preallocate=true", http.StatusOK, "1 config was changed")

	g.submit(t, "edit-configs?name=orders", "set.retention.bytes=10GB&set.max.message.bytes=unlimited", http.StatusOK, "2 configs were changed")
	require.Contains(t, g.state(t), "max.message.bytes=2147483647")
	require.Equal(t, []string{"10GB", "unlimited"}, matches(`name="set\.[^"]*\.bytes" value="([^"]+)"`, g.page(t, "edit-configs?name=orders")))
	g.submit(t, "edit-configs?name=orders", "set.cleanup.policy=unlimited", http.StatusBadRequest, "Invalid value unlimited")
}

func TestActionsBehindAProxy(t *testing.T) {
	t.Parallel()
	g := run(t, acting(), gatewaytest.Config(func(c *app.Config) { c.Admin.ActionHosts = "kafka.test" }))
	through := func(host, origin string) func(*http.Request) { // over plain HTTP, browsers send no Sec-Fetch-Site
		return func(r *http.Request) {
			r.Host = host
			r.Header.Set("Origin", origin)
		}
	}
	for _, origin := range []string{"http://kafka.test", "http://kafka.test:8081", "http://other.test:8080", "null"} {
		g.submit(t, "create-topic", "topic=new", http.StatusForbidden, "cross-origin request", through("kafka.test:8080", origin))
	}
	g.submit(t, "create-topic", "topic=new", http.StatusForbidden, "a proxy must pass on", through("localhost", "http://kafka.test"))
	g.submit(t, "create-topic", "topic=new", http.StatusMisdirectedRequest, "admin.action_hosts", through("other.test", "http://other.test"))
	g.submit(t, "create-topic", "topic=new", http.StatusOK, "was created", through("kafka.test:8080", "http://kafka.test:8080"))
}
