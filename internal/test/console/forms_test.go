package console

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/sr"

	"github.com/iggykafka/gateway/app/gatewaytest"
)

func TestReloadRepeatsNoAction(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	g.seed(t)
	g.create(t, "copies", 1)
	redirected := func(path, form string) string {
		status, location, _ := g.exchange(t, http.MethodPost, "/console/"+path, form)
		require.Equal(t, http.StatusSeeOther, status)
		require.Regexp(t, `^/console/[a-z-]+\?((name=orders|[a-z-]+=\d+)&?)+$`, location)
		return strings.TrimPrefix(location, "/console/")
	}
	resent := redirected("send-again?"+aRecord, "topic=copies")
	emptied := redirected("empty-topic?name=orders", "confirm=orders")
	produced := redirected("produce?name=orders", "value=refund")
	before := g.state(t)

	require.Equal(t, "message?name=copies&offset=0&partition=0", linkTo(t, g.page(t, resent), "Open the record"))
	require.Contains(t, g.page(t, emptied), "was emptied")
	require.Contains(t, g.page(t, linkTo(t, g.page(t, produced), "Open the record")), "refund")
	require.Equal(t, before, g.state(t))

	_, failed := g.post(t, produced, "partition=9")
	require.NotContains(t, failed, "was stored")
	require.NotContains(t, g.page(t, "produce?name=orders&done=1&at-partition=0&at-offset=text"), "was stored")
}

func TestFormShowsWhatAnEmptyFieldSelects(t *testing.T) {
	t.Parallel()
	g := run(t, acting())
	for policy, want := range map[string]string{"compact": "delete", "": "empty list"} {
		_, err := g.admin.CreateTopic(t.Context(), 1, 1, map[string]*string{"cleanup.policy": &policy}, "t"+policy)
		require.NoError(t, err)
		page := g.page(t, "edit-configs?name=t"+policy)
		require.Contains(t, page, `name="set.cleanup.policy" value="`+policy+`" placeholder="`+want+`"`)
		require.NotRegexp(t, `class="prose">[^<]*empty`, page, "the form cannot set an empty value")
	}
}

func TestRegistrysTopicOffersOnlyItsConfigs(t *testing.T) {
	t.Parallel()
	const actions = `href="/console/(produce|edit-configs|add-partitions|empty-topic|delete-topic)\?`
	var url string
	g := run(t, acting(), gatewaytest.Registry(&url))
	registry, err := sr.NewClient(sr.URLs(url), sr.HTTPClient(&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}))
	require.NoError(t, err)
	_, err = registry.CreateSchema(t.Context(), "orders-value", sr.Schema{Schema: `"string"`})
	require.NoError(t, err)
	require.Equal(t, []string{"edit-configs"}, matches(actions, g.page(t, "topic?name=_schemas")))
	require.Empty(t, matches(actions, g.page(t, "message?name=_schemas&partition=0&offset=0")))

	withoutRegistry := run(t, acting())
	withoutRegistry.create(t, "_schemas", 1)
	require.Len(t, matches(actions, withoutRegistry.page(t, "topic?name=_schemas")), 5)
}
