package console

import (
	"context"
	"net/http"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/admin/console"
	"github.com/iggykafka/gateway/core/backend"
	"github.com/iggykafka/gateway/core/backend/backendtest"
)

// shared is a store of several gateways, of which gateway 3 never responds.
type shared struct {
	console.Store
	*backendtest.Gateways
}

func (s shared) Bounds(ctx context.Context, p backend.Partition) (backend.Bounds, error) {
	if s.Leader(p).ID == 3 {
		<-ctx.Done()
		return backend.Bounds{}, ctx.Err()
	}
	return s.Store.Bounds(ctx, p)
}

// sharedSources has the controller 1. In "orders", gateway 3 leads partition 1, partition 2 has no
// leader, and gateway 2 leads the rest.
func sharedSources(t *testing.T, self int32) (console.Sources, *backendtest.Gateways) {
	s := demoSources(t)
	leaving := backendtest.Gateway(3, "default", "external")
	leaving.Leaving = true
	g := backendtest.NewGateways(self, backendtest.Gateway(1, "default"), backendtest.Gateway(2, "default"), leaving)
	orders, err := s.Store.Topic(t.Context(), "orders")
	require.NoError(t, err)
	g.SetDefaultLeader(backend.Leader{ID: 2})
	g.SetLeader(backend.Partition{Topic: orders.ID, Index: 1}, backend.Leader{ID: 3})
	g.SetLeader(backend.Partition{Topic: orders.ID, Index: 2}, backend.Leader{ID: backend.NoGateway})
	s.Store = shared{s.Store, g}
	return s, g
}

func pageOf(t *testing.T, s console.Sources, path string) string {
	t.Helper()
	response := get(t, s, path)
	require.Equal(t, http.StatusOK, response.Code, "%s", response.Body)
	return response.Body.String()
}

func TestOverviewShowsGateways(t *testing.T) {
	t.Parallel()
	require.NotContains(t, pageOf(t, demoSources(t), "/console/"), "Gateways")
	s, _ := sharedSources(t, 1)
	var page string
	synctest.Test(t, func(t *testing.T) { page = pageOf(t, s, "/console/") })
	require.Contains(t, page, "The lag of some groups is unknown.")
	require.Contains(t, words(page), "nightly-export No members at least")
	require.Regexp(t, `>1</th><td>controller .*this gateway.*gateway-1:9092.*>0</td>`, page)
	require.Regexp(t, `>3</th><td>member, leaving</td>.*external: <code>gateway-3:9093.*>1</td>`, page)
	require.Contains(t, page, "Rebalances since startup")
}

func TestMemberNamesTheController(t *testing.T) {
	t.Parallel()
	s, g := sharedSources(t, 2)
	for _, path := range []string{"/console/", "/console/groups", "/console/group?name=billing", "/console/transactions"} {
		g.SetController(1)
		require.Contains(t, pageOf(t, s, path), "<strong>gateway 1</strong> (<code>gateway-1:9092</code>)", path)
		g.SetController(backend.NoGateway)
		require.Contains(t, pageOf(t, s, path), "no gateway is the controller", path)
	}
}

func TestPagesSurviveASilentLeader(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		s, _ := sharedSources(t, 1)
		page := pageOf(t, s, "/console/topic?name=orders")
		require.Regexp(t, `>0</a></th><td class="number">2</td><td class="number">\d`, page)
		require.Regexp(t, `>1</a></th><td class="number">3</td><td[^>]*>unavailable`, page)
		require.Regexp(t, `>2</a></th><td class="number"><strong>none</strong></td><td[^>]*>unavailable`, page)
		require.Contains(t, page, "billing")
		require.Contains(t, pageOf(t, s, "/console/group?name=billing"), "lag, excluding 2 of")
		require.Contains(t, pageOf(t, s, "/console/groups"), "at least")
	})
}
