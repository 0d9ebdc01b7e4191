//go:build synctests

package deploymenttest

import (
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/sim"
)

func TestOtherStreamIsRefused(t *testing.T) {
	eachServer(t, func(t *testing.T, c *cluster) {
		a, n := c.add(), c.prepare()
		p := a.create("t", 1)[0]
		a.insist(p, by(1, 0, "a"))
		n.Config.Iggy.Stream = "staging"
		refused := func(active, standby bool, accepted string) {
			t.Helper()
			n.Config.ScaleOut.Enabled, n.Config.Iggy.Standby, n.Config.Iggy.AcceptChanges = active, standby, accepted
			require.ErrorContains(t, n.refusal(), `iggy.stream: is "staging" here, but "kafka"`)
		}
		refused(true, true, "")
		refused(false, true, "")
		refused(true, true, "iggy.stream")
		require.Len(t, a.membership().Gateways, 1)

		a.Stop()
		refused(true, false, "")
		refused(false, false, "")
		n.Config.ScaleOut.Enabled, n.Config.Iggy.AcceptChanges, a.Config.Iggy.AcceptChanges = true, "iggy.stream", "iggy.stream"
		n.start().Stop()
		require.Equal(t, []string{"a"}, a.start().values(p))
	})
}

func TestRequiredSettingChangesByRollingRestart(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b, changed := c.add(), c.add(), c.prepare()
		changed.Config.Authorization.Authorizer = "acls"
		require.ErrorContains(t, changed.refusal(), `authorization.authorizer: is "acls" here, but "none"`)
		changed.Config.Iggy.AcceptChanges = "authorization.authorizer"
		changed.start()

		former, heal := b.store(), c.cut(b, a.IP, changed.IP, sim.IggyIP)
		a.Stop()
		c.controllerIs(changed)
		c.Await("the end of the lease", func() bool { return !hasLease(former) })
		heal()
		c.Settle()
		require.True(t, b.Running(), "a gateway that has lost its lease joins again with its old value")
	})
}

// A standby knows that the active gateway runs once that has renewed its lease.
func TestStandbyWithAnotherSettingIsRefused(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		active, standby := c.add(), c.prepare()
		standby.Config.Iggy.SoleWriter = true
		require.ErrorContains(t, standby.refusal(), `iggy.sole_writer: is "true" here, but "false"`)
		active.Stop()
		standby.start() // all gateways were stopped
	}, withStandbys)
}

func TestReplacedSecretFileStopsNoGateway(t *testing.T) {
	simulate(t, func(t *testing.T, c *cluster) {
		a, b := c.add(), c.add()
		file := a.Config.ScaleOut.SecretFile
		replace := func() {
			require.NoError(t, os.WriteFile(file, []byte("the new secret of all gateways, which\nhas two lines\n"), 0o600))
		}
		resume := b.Pause()
		defer resume()
		c.Await("the end of its lease", func() bool { return len(a.membership().Gateways) == 1 })
		replace()
		a.Stop()
		a.start()

		require.NoError(t, os.Remove(file))
		resume()
		c.Await("the member to be refused", func() bool { return strings.Contains(b.Warnings(), "the controller has another secret") })
		replace()
		c.Settle()
		require.True(t, b.Running())
	})
}
