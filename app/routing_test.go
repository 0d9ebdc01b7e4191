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
	inPod := relayConfig(c, "fd00::7")
	require.Equal(t, map[string]string{"listen": c.Server.Listen}, inPod.Listeners)
	require.Equal(t, "[fd00::7]:9646", inPod.Listen)
	require.Equal(t, "fd00::7", inPod.Host)
	c.ScaleOut.Enabled = true
	require.Empty(t, relayConfig(c, "fd00::7").Listeners)
}

func TestPortOfTheRelay(t *testing.T) {
	t.Parallel()
	c := DefaultConfig()
	c.Storage.Backend, c.Iggy.Standby = "iggy", true
	c.Registry.Listen = "127.0.0.1:8081"
	require.Equal(t, relay.Config{
		Listen: "127.0.0.1:9646", Host: "127.0.0.1",
		Reserved:  []string{c.Admin.Listen, c.Registry.Listen, c.Server.Listen},
		Listeners: map[string]string{"registry.listen": c.Registry.Listen},
		Takeover:  c.Iggy.LeaseTime + c.Server.ShutdownDrain,
	}, relayConfig(c, ""))

	c.Iggy.RelayPort = "9700"
	require.Equal(t, "127.0.0.1:9700", relayConfig(c, "").Listen)
	require.Equal(t, "10.0.0.7:9700", relayConfig(c, "10.0.0.7").Listen)
	c.Iggy.RelayPort = "off"
	require.Empty(t, relayConfig(c, "10.0.0.7").Listeners)
}
