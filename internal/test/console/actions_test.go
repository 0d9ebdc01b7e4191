package console

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/fx"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway"
	"github.com/iggykafka/gateway/admin"
	"github.com/iggykafka/gateway/app"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/server"
	"github.com/iggykafka/gateway/plugin"
)

func acting() fx.Option { return gatewaytest.Config(func(c *app.Config) { c.Admin.Actions = true }) }

// post submits a form, given as a query string, and returns the status and the words of the page that it leads to.
func (g running) post(t *testing.T, path, form string, changes ...func(*http.Request)) (int, string) {
	t.Helper()
	status, location, body := g.exchange(t, http.MethodPost, "/console/"+path, form, changes...)
	if status == http.StatusSeeOther {
		status, _, body = g.exchange(t, http.MethodGet, location, "", changes...)
	}
	return status, words("<main " + body)
}

func (g running) exchange(t *testing.T, method, path, form string, changes ...func(*http.Request)) (status int, location, body string) {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), method, g.url+path, strings.NewReader(form))
	require.NoError(t, err)
	req.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	req.Header.Set("Origin", g.url)
	for _, change := range changes {
		change(req)
	}
	response, err := (&http.Transport{DisableKeepAlives: true, TLSClientConfig: &tls.Config{InsecureSkipVerify: true}}).RoundTrip(req)
	require.NoError(t, err)
	defer response.Body.Close()
	content, err := io.ReadAll(response.Body)
	require.NoError(t, err)
	return response.StatusCode, response.Header.Get("Location"), string(content)
}

func (g running) submit(t *testing.T, path, form string, status int, want string, changes ...func(*http.Request)) {
	t.Helper()
	got, page := g.post(t, path, form, changes...)
	require.Contains(t, page, want, "%s %.100s", path, form)
	require.Equal(t, status, got, "%s %.100s", path, form)
}

func by(user string) func(*http.Request) {
	return func(r *http.Request) { r.SetBasicAuth(user, passwordOf(user)) }
}

func (g running) commit(t *testing.T, group, topic string, offset int64) {
	var offsets kadm.Offsets
	offsets.AddOffset(topic, 0, offset, -1)
	require.NoError(t, g.admin.CommitAllOffsets(t.Context(), group, offsets))
}

// seed creates the topic "orders" with five records, and the stopped group "billing".
func (g running) seed(t *testing.T) {
	g.create(t, "orders", 1, numberedRecords("orders", 0, 4)...)
	g.commit(t, "billing", "orders", 3)
}

// state describes all that actions can change.
func (g running) state(t *testing.T) (state string) {
	m, err := kmsg.NewPtrMetadataRequest().RequestWith(t.Context(), g.client)
	require.NoError(t, err)
	for _, topic := range m.Topics {
		if topic.IsInternal {
			continue
		}
		state += fmt.Sprintf("%s partitions=%d ", *topic.Topic, len(topic.Partitions))
		p := kmsg.NewListOffsetsRequestTopicPartition()
		p.Timestamp = -1
		req := kmsg.NewPtrListOffsetsRequest()
		req.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: *topic.Topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{p}}}
		ends, err := req.RequestWith(t.Context(), g.client)
		require.NoError(t, err)
		state += fmt.Sprintf("end=%d ", ends.Topics[0].Partitions[0].Offset)
		configs, err := g.admin.DescribeTopicConfigs(t.Context(), *topic.Topic)
		require.NoError(t, err)
		for _, c := range configs[0].Configs {
			if c.Source == kmsg.ConfigSourceDynamicTopicConfig && c.Key != "iggy.format" {
				state += c.Key + "=" + c.MaybeValue() + " "
			}
		}
	}
	offsets, err := g.admin.FetchOffsets(t.Context(), "billing")
	require.NoError(t, err)
	for _, o := range offsets.Sorted() {
		state += fmt.Sprintf("billing:%s/%d=%d ", o.Topic, o.Partition, o.At)
	}
	return strings.TrimSpace(state)
}

const seeded = "orders partitions=1 end=5 billing:orders/0=3"

// everyAction has forms that succeed in this order, and the state after each.
var everyAction = []struct{ path, form, state string }{
	{"produce?name=orders", "value=v", "orders partitions=1 end=6 billing:orders/0=3"},
	{"edit-configs?name=orders", "set.retention.ms=3600000", "orders partitions=1 end=6 retention.ms=3600000 billing:orders/0=3"},
	{"reset-offsets?name=billing", "offsets=orders+0+1", "orders partitions=1 end=6 retention.ms=3600000 billing:orders/0=1"},
	{"delete-group?name=billing", "confirm=billing", "orders partitions=1 end=6 retention.ms=3600000"},
	{"add-partitions?name=orders", "partitions=3", "orders partitions=3 end=6 retention.ms=3600000"},
	{"delete-topic?name=orders", "confirm=orders", ""},
	{"create-topic", "topic=new&partitions=2&set.retention.ms=7200000", "new partitions=2 end=0 retention.ms=7200000"},
}

func TestActionsOnEachBackend(t *testing.T) {
	t.Parallel()
	test := func(t *testing.T, opts ...fx.Option) {
		g := run(t, append(opts, acting())...)
		g.seed(t)
		require.NotContains(t, g.page(t, ""), "Read-only")
		for _, a := range everyAction {
			status, page := g.post(t, a.path, a.form)
			require.Equal(t, http.StatusOK, status, page)
			require.Equal(t, a.state, g.state(t), a.path)
		}
	}
	t.Run("memory", func(t *testing.T) { test(t) })
	iggytest.Each(t, func(t *testing.T, start iggytest.Start) { test(t, gatewaytest.Iggy(start(t).Address(), "actions")) })
}

func TestWhenTheConsoleIsReadOnly(t *testing.T) {
	t.Parallel()
	sasl := gatewaytest.Listener("other", server.ListenerConfig{Protocol: "SASL_PLAINTEXT", Mechanisms: []string{"SCRAM-SHA-256"}}, new(string))
	for reason, opts := range map[string][]fx.Option{
		"admin.actions is false.":                 nil,
		"The gateway has an authorizer.":          {acting(), gatewaytest.Authorizer(allowAll{}), setting(admin.SensitiveOn)},
		"Listener other can authenticate clients": {acting(), sasl},
	} {
		core, logs := observer.New(zap.WarnLevel)
		g := run(t, append(opts, fx.Decorate(func() *zap.Logger { return zap.New(core) }))...)
		g.seed(t)
		for _, a := range everyAction {
			status, _ := g.post(t, a.path, a.form)
			require.Contains(t, []int{http.StatusMethodNotAllowed, http.StatusForbidden}, status, a.path)
			_, page := request(t, g.url+"/console/"+a.path, "")
			require.Contains(t, page, reason, a.path)
		}
		require.Equal(t, seeded, g.state(t), reason)
		for _, path := range []string{"topics", "topic?name=orders", "group?name=billing"} {
			require.NotContains(t, g.page(t, path), `aria-label="Actions"`)
			require.Contains(t, g.page(t, path), "Read-only.")
		}
		require.Equal(t, opts != nil, logs.FilterMessageSnippet("the console stays read-only").Len() == 1, reason)
	}
}

func TestOtherOriginsAndHostsCauseNoAction(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	header := func(name, value string) func(*http.Request) {
		return func(r *http.Request) { r.Header.Set(name, value) }
	}
	rebound := func(r *http.Request) { // the browser takes it for the same origin
		r.Host = "other.example"
		r.Header.Set("Origin", "http://other.example")
		r.Header.Set("Sec-Fetch-Site", "same-origin")
	}
	for _, a := range everyAction {
		for _, from := range []func(*http.Request){
			header("Origin", "http://other.example"), header("Origin", "http://127.0.0.1:1"), header("Origin", "null"),
			header("Sec-Fetch-Site", "cross-site"), header("Sec-Fetch-Site", "same-site"),
		} {
			g.submit(t, a.path, a.form, http.StatusForbidden, "cross-origin request", from)
		}
		g.submit(t, a.path, a.form, http.StatusMisdirectedRequest, "Host header", rebound)
		separator := map[bool]string{true: "&", false: "?"}[strings.Contains(a.path, "?")]
		g.page(t, a.path+separator+a.form) // a link only opens the form
	}
	require.Equal(t, seeded, g.state(t))
}

func TestActionsAreAuthorizedAndAudited(t *testing.T) {
	t.Parallel()
	core, logs := observer.New(zap.InfoLevel)
	g := runWithLogin(t, acting(), fx.Decorate(func() *zap.Logger { return zap.New(core) }))
	g.seed(t)
	g.allow(t, "bob", kadm.NewACLs().Topics("orders"), kadm.OpDescribe, kadm.OpDescribeConfigs)
	g.allow(t, "bob", kadm.NewACLs().Groups("billing"), kadm.OpDescribe)
	for _, a := range everyAction {
		g.submit(t, a.path, a.form, http.StatusUnauthorized, "authenticate")
		g.submit(t, a.path, a.form, http.StatusForbidden, "_AUTHORIZATION_FAILED", by("bob"))
		status, page := g.post(t, strings.Replace(a.path, "name=", "name=no-", 1), a.form, by("alice"))
		require.Equal(t, http.StatusForbidden, status, "a denial does not reveal what exists: %s", page)
	}
	require.Equal(t, seeded, g.state(t))
	for _, a := range everyAction {
		g.submit(t, a.path, a.form, http.StatusOK, "", by("root"))
	}
	audited := func(user string) (apis []string) {
		for _, entry := range logs.All() {
			if fields := entry.ContextMap(); fields["principal"] == "User:"+user && fields["listener"] == "admin.console" && fields["host"] == "127.0.0.1" {
				apis = append(apis, fmt.Sprint(fields["api"]))
			}
		}
		return apis
	}
	changes := []string{"IncrementalAlterConfigs", "DeleteGroups", "CreatePartitions", "DeleteTopics", "CreateTopics"}
	require.Subset(t, audited("root"), changes)
	require.Subset(t, audited("bob"), append(changes, "Produce", "OffsetCommit"))
}

func TestPluginsAndQuotasApplyToActions(t *testing.T) {
	t.Parallel()
	stamp := plugin.New("stamp", plugin.Filter{Topics: []string{"orders"}, Produce: func(_ context.Context, call handler.Call, r *plugin.Record) error {
		switch string(r.Value) {
		case "bad":
			return plugin.Reject("not an order")
		case "fail":
			return errors.New("a secret of the plugin")
		}
		r.Key = []byte(call.Principal.Name + call.Host + " " + call.ClientID + " " + call.Listener.Name)
		return nil
	}})
	g := run(t, acting(), stamp, gatewaytest.Plugins(gateway.Plugins(gateway.Without(kmsg.DeleteTopics))))
	g.create(t, "orders", 1)
	g.submit(t, "produce?name=orders", "value=bad", http.StatusBadRequest, "not an order")
	status, page := g.post(t, "produce?name=orders", "value=fail")
	require.Equal(t, http.StatusServiceUnavailable, status)
	require.Contains(t, page, "may or may not have been made")
	require.NotContains(t, page, "secret")
	g.submit(t, "produce?name=orders", "value=good", http.StatusOK, "at offset 0")
	require.Equal(t, "ANONYMOUS/127.0.0.1 admin.console admin.console", g.page(t, "download?name=orders&partition=0&offset=0&part=key"))
	g.submit(t, "delete-topic?name=orders", "confirm=orders", http.StatusBadRequest, "does not serve DeleteTopics")

	g = run(t, acting(), gatewaytest.Config(func(c *app.Config) { c.Quotas.ProducerByteRate = 1 }))
	g.create(t, "orders", 1)
	g.submit(t, "produce?name=orders", "value="+strings.Repeat("v", 10_000), http.StatusOK, "at offset 0")
	g.submit(t, "produce?name=orders", "value=v", http.StatusTooManyRequests, "Try again in")
	require.Equal(t, "orders partitions=1 end=1", g.state(t))
}

func TestInvalidFormsChangeNothing(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	for _, c := range [][3]string{
		{"produce?name=orders", "partition=1", "last partition is 0"},
		{"produce?name=orders", "partition=-1", "not a whole number"},
		{"produce?name=orders", "headers=plain", "write NAME:VALUE"},
		{"produce?name=orders", "value=v&tombstone=on", "a tombstone has none"},
		{"produce?name=orders", "value=%zz", "the form cannot be read"},
		{"produce?name=orders", "value=" + strings.Repeat("v", 2<<20), "MESSAGE_TOO_LARGE"},
		{"produce?name=orders", "value=" + strings.Repeat("v", 4<<20), "the form cannot be read"},
		{"create-topic", "topic=orders", "TOPIC_ALREADY_EXISTS"},
		{"create-topic", "topic=a+b", "INVALID_TOPIC_EXCEPTION"},
		{"create-topic", "topic=new&partitions=0", "INVALID_PARTITIONS"},
		{"edit-configs?name=orders", "set.retention.ms=soon&set.segment.ms=60000", "INVALID_CONFIG"},
		{"edit-configs?name=orders", "set.retention.ms=7x&set.segment.ms=60000", "retention.ms: "},
		{"create-topic", "topic=new&set.retention.bytes=1x", "retention.bytes: "},
		{"add-partitions?name=orders", "partitions=1", "INVALID_PARTITIONS"},
		{"delete-topic?name=orders", "confirm=Orders", "nothing was deleted"},
		{"delete-topic?name=orders&confirm=orders", "", "nothing was deleted"},
		{"delete-group?name=billing", "confirm=", "nothing was deleted"},
		{"reset-offsets?name=billing&to=earliest", "", "preview the reset first"},
		{"reset-offsets?name=billing", "offsets=orders+0+-1", "not a row of a preview"},
	} {
		g.submit(t, c[0], c[1], http.StatusBadRequest, c[2])
	}
	g.submit(t, "produce?name=unknown", "value=v", http.StatusNotFound, "does not exist")
	require.Equal(t, seeded, g.state(t))
}

func TestProducedRecordsAreAsTyped(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.create(t, "orders", 12)
	partition := kgo.StickyKeyPartitioner(nil).ForTopic("orders").Partition(&kgo.Record{Key: []byte("user-42")}, 12)
	form := url.Values{"key": {"user-42"}, "value": {"one\r\ntwo"}, "headers": {"a:b:c\r\n\r\nempty:"}}
	g.submit(t, "produce?name=orders", form.Encode(), http.StatusOK, fmt.Sprintf("partition %d at offset 0", partition))
	stored := func(partition, offset int) string {
		return g.page(t, fmt.Sprintf("download?name=orders&partition=%d&offset=%d", partition, offset))
	}
	require.Contains(t, stored(partition, 0), `"headers":[{"key":"a","value":"b:c"},{"key":"empty","value":""}],"key":"user-42"`)
	require.Contains(t, stored(partition, 0), `"value":"one\ntwo"`)
	other := (partition + 1) % 12
	for offset, c := range [][2]string{{"value=", `"key":null,.*"value":""`}, {"key=k&tombstone=on", `"key":"k",.*"value":null`}} {
		g.submit(t, "produce?name=orders", fmt.Sprintf("%s&partition=%d", c[0], other), http.StatusOK, "stored")
		require.Regexp(t, c[1], stored(other, offset))
	}
}

func TestEditingConfigsKeepsOtherChanges(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	_, err := g.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"mirror.source": new("source"), "retention.ms": new("2000"), "segment.ms": new("60000")}, "orders")
	require.NoError(t, err)
	require.NotContains(t, g.page(t, "edit-configs?name=orders"), "mirror.source")
	// The form was opened when retention.ms was 1000.
	g.submit(t, "edit-configs?name=orders", "was.retention.ms=1000&set.retention.ms=1000&was.segment.ms=60000&set.segment.ms=&was.mirror.source=source",
		http.StatusOK, "1 config was changed")
	require.Equal(t, "orders partitions=1 end=0 mirror.source=source retention.ms=2000", g.state(t))
}

func TestConfigsTakeUnits(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.submit(t, "create-topic", "topic=orders&set.retention.ms=7d", http.StatusOK, "was created")
	g.submit(t, "edit-configs?name=orders", "set.retention.bytes=1GiB", http.StatusOK, "1 config was changed")
	require.Equal(t, "orders partitions=1 end=0 retention.bytes=1073741824 retention.ms=604800000", g.state(t))
}

func TestResetPreviews(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	records := numberedRecords("orders", 0, 4)
	for i, r := range records {
		r.Timestamp = time.Date(2100, 1, 1+i, 0, 0, 0, 0, time.UTC)
	}
	_, err := g.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"message.timestamp.after.max.ms": new("9000000000000")}, "orders")
	require.NoError(t, err)
	require.NoError(t, g.client.ProduceSync(t.Context(), records...).FirstErr())
	g.create(t, "payments", 2)
	g.commit(t, "billing", "orders", 3)
	g.commit(t, "billing", "payments", 0)
	before := g.state(t)
	preview := func(query string) (int, string) {
		return request(t, g.url+"/console/reset-offsets?name=billing&"+query, "")
	}
	for query, want := range map[string]string{
		"to=earliest": "orders 0 0\npayments 0 0\npayments 1 0\n", "topic=orders&to=latest": "orders 0 5\n",
		"topic=orders&to=offset&value=2": "orders 0 2\n", "topic=orders&to=offset&value=1,000": "orders 0 5\n",
		"topic=orders&to=shift&value=-2": "orders 0 1\n", "topic=orders&to=shift&value=-9": "orders 0 0\n",
		"to=shift&value=1": "orders 0 4\npayments 0 0\n", // payments/1 has no offset
		"topic=orders&to=shift&value=9223372036854775807": "orders 0 5\n",
		"topic=orders&to=time&value=2100-01-03":           "orders 0 2\n", "topic=orders&to=time&value=2101-01-01": "orders 0 5\n",
	} {
		_, page := preview(query)
		require.Equal(t, []string{want}, matches(`name="offsets" value="([^"]*)"`, page), query)
	}
	for query, want := range map[string]string{
		"to=offset": "offset: ", "to=latest&value=3": "takes no value",
		"to=time&value=soon": "soon", "to=elsewhere": "not a position", "topic=other&to=latest": "no offsets to reset",
	} {
		status, page := preview(query)
		require.Equal(t, http.StatusBadRequest, status, query)
		require.Contains(t, words(page), want)
		require.NotContains(t, page, `name="offsets"`)
	}
	require.Equal(t, before, g.state(t))
}

func TestAGroupWithMembersIsNotChanged(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	require.NoError(t, g.connect(t, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"), kgo.DisableAutoCommit()).PollFetches(t.Context()).Err())
	require.Contains(t, words(g.page(t, "reset-offsets?name=billing&to=earliest")), "The group has 1 member. Stop it first.")
	g.submit(t, "reset-offsets?name=billing", "offsets=orders+0+0", http.StatusBadRequest, "The group has members")
	g.submit(t, "delete-group?name=billing", "confirm=billing", http.StatusBadRequest, "NON_EMPTY_GROUP")
	require.Equal(t, seeded, g.state(t))
}

func TestAPartialResetIsReported(t *testing.T) {
	t.Parallel()
	g := runWithLogin(t, acting())
	g.seed(t)
	g.create(t, "payroll", 1)
	g.commit(t, "billing", "payroll", 0)
	g.allow(t, "alice", kadm.NewACLs().Topics("orders").Groups("billing"), kadm.OpRead)
	require.NotContains(t, g.as(t, "alice", "/console/reset-offsets?name=billing&to=latest", http.StatusOK), "payroll")
	g.submit(t, "reset-offsets?name=billing", "offsets=orders+0+0%0Apayroll+0+0", http.StatusForbidden, "only 1 of 2 partitions", by("alice"))
}

func TestResettingAShareGroup(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	_, err := (&kmsg.AlterShareGroupOffsetsRequest{GroupID: "workers", Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
		{Topic: "orders", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 4}}},
	}}).RequestWith(t.Context(), g.client)
	require.NoError(t, err)
	offsets := matches(`name="offsets" value="([^"]*)"`, g.page(t, "reset-offsets?name=workers&to=shift&value=-3"))[0]
	g.submit(t, "reset-offsets?name=workers", "offsets="+url.QueryEscape(offsets), http.StatusOK, "1 partition were reset")
	require.Contains(t, words(g.page(t, "topic?name=orders")), "workers share 4")
	require.NotContains(t, g.page(t, "group?name=workers"), "Dead letters")
	_, err = (&kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeGroupConfig, ResourceName: "workers",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: "errors.deadletterqueue.topic.name", Value: new("dlq.workers")}},
	}}}).RequestWith(t.Context(), g.client)
	require.NoError(t, err)
	require.Equal(t, "messages?name=dlq.workers", linkTo(t, g.page(t, "group?name=workers"), "<bdi>dlq.workers"))
	g.submit(t, "delete-group?name=workers", "confirm=workers", http.StatusOK, "deleted")
	require.NotContains(t, g.page(t, "groups"), "workers")
}

// A member's console acts as its user on the leader and on the controller.
func TestActionsOnSeveralGateways(t *testing.T) {
	t.Parallel()
	node := nodesOf(t, iggytest.StandIn(t).Address())
	controller := run(t, node(1), gatewaytest.ACLs(), gatewaytest.Config(func(c *app.Config) {
		c.Authorization.SuperUsers = append(c.Authorization.SuperUsers, "User:root")
	}))
	member := runWithLogin(t, node(2), acting())
	controller.createOnTwo(t, "orders")
	member.allow(t, "bob", kadm.NewACLs().Topics("orders"), kadm.OpDescribe)
	require.Eventually(t, func() bool { // the member has the users and ACLs
		response, _ := member.send(t, "bob", passwordOf("bob"), "/console/produce?name=orders")
		return response.StatusCode == http.StatusOK
	}, time.Minute, 100*time.Millisecond)
	for _, partition := range []string{"0", "1"} {
		member.submit(t, "produce?name=orders", "value=v&partition="+partition, http.StatusForbidden, "TOPIC_AUTHORIZATION_FAILED", by("bob"))
		member.submit(t, "produce?name=orders", "value=v&partition="+partition, http.StatusOK, "partition "+partition+" at offset 0", by("root"))
	}
	member.submit(t, "delete-topic?name=orders", "confirm=orders", http.StatusForbidden, "TOPIC_AUTHORIZATION_FAILED", by("bob"))
	member.submit(t, "delete-topic?name=orders", "confirm=orders", http.StatusOK, "was deleted", by("root"))
	require.Empty(t, controller.state(t))
}

func TestSearchComparesAJSONField(t *testing.T) {
	t.Parallel()
	g := run(t)
	g.create(t, "orders", 1, kgo.StringRecord(`{"user": {"id": 42}}`), kgo.StringRecord(`{"user": {"id": 421}, "id": 42}`),
		kgo.KeyStringRecord(`{"user":{"id":"42"}}`, "in the key"), kgo.StringRecord("as text: user.id=42"))
	found := func(scope string) []string {
		return matches(listedOffset, g.page(t, "messages?name=orders&search=user.id%3D42&in="+scope))
	}
	require.Equal(t, []string{"3", "2", "0"}, found(""))
	require.Equal(t, []string{"2"}, found("keys"))
}
