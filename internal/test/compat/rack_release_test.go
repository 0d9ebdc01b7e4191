//go:build clients

package compat_test

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/internal/test/releasetest"
)

// Racks, registrations and startup topics need nothing of the controller that release 0.5.0 lacks.
func TestRacksBesideRelease050(t *testing.T) {
	t.Parallel()
	old := program{path: releasetest.Build(t, releasetest.V050)}
	iggytest.EachOf(t, []iggytest.Version{iggytest.V09}, func(t *testing.T, start iggytest.Start) {
		iggy := start(t, iggytest.NoFsync())
		serve := func(p program, node int, more ...string) *server {
			return p.serve(t, append(scaleOutFlags(t, iggy, node, "1h"), more...)...)
		}
		await := func(at *server, command, want string) {
			t.Helper()
			require.EventuallyWithT(t, func(c *assert.CollectT) {
				out := current().try(t, append(strings.Fields(command), "-b", at.address())...).stdout
				require.Regexp(c, want, strings.Join(strings.Fields(out), " "))
			}, timeout, 100*time.Millisecond)
		}
		first := serve(old, 1)
		second := serve(current(), 2, "--rack=west", "--startup_topics.orders.partitions=4")
		await(second, "cluster describe", `LEADS 1 \S+ - \d 2 \S+ west \d$`)
		await(first, "cluster describe", `LEADS 1 \S+ - \d 2 \S+ - \d$`)
		await(first, "cluster health", "^OK gateways 2 gateways are up OK partitions 5 partitions are served OK transactions .* OK replica")

		third := serve(current(), 3, "--rack=north")
		third.stop(t)
		await(first, "cluster health", "^FAIL gateways gateway 3: is down")

		first.stop(t)
		first = serve(old, 1)
		await(second, "cluster describe", `controller 2 .* LEADS 1 \S+ - \d 2 \S+ west \d$`)
		await(first, "topics list", "orders 4")
	})
}
