package app

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/standby/relay"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestStandbyRelaysTheRegistry(t *testing.T) {
	t.Parallel()
	onEachIggy(t, func(s site, server string) {
		registries := []string{porttest.Address(s.t), porttest.Address(s.t)}
		first := s.configure("standby.yaml", server, "--registry.listen="+registries[0])
		second := s.configure("standby.yaml", server, "--registry.listen="+registries[1])
		list := "schemas list --registry-ca " + s.path("ca.crt") + " --registry-user admin --registry-password-file " + s.path("admin.password") + " --registry https://"
		stop := first.start()
		s.background(second.flags...)
		first.await("admin", list+registries[1], "")
		stop()
		second.await("admin", "topics list", "")
		s.background(first.flags...)
		second.await("admin", list+registries[0], "")
	})
}

func TestKafkaIsRelayedOnlyByStandbysInPods(t *testing.T) {
	t.Parallel()
	c := DefaultConfig()
	c.Storage.Backend, c.Iggy.Standby = "iggy", true
	require.Empty(t, relayConfig(c, "").Listeners)
	require.Equal(t, relay.Config{Listen: "[fd00::7]:9646", Host: "fd00::7", Listeners: map[string]string{"listen": c.Server.Listen}}, relayConfig(c, "fd00::7"))
	c.Server.Listen = "0.0.0.0:9646"
	require.Equal(t, "[fd00::7]:0", relayConfig(c, "fd00::7").Listen)
	c.ScaleOut.Enabled = true
	require.Empty(t, relayConfig(c, "fd00::7").Listeners)
}
