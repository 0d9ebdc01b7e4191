package relay

import (
	"net"
	"strconv"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestParsePort(t *testing.T) {
	for text, want := range map[string]int{"": DefaultPort, "9700": 9700, " 09700 ": 9700, "65535": 65535, "off": 0, "OFF": 0, "false": 0} {
		port, enabled, err := ParsePort(text)
		require.NoError(t, err, text)
		require.Equal(t, want, port, text)
		require.Equal(t, want != 0, enabled, text)
	}
	for _, text := range []string{"0", "-1", "65536", ":9646", "on", "96.46"} {
		_, _, err := ParsePort(text)
		require.ErrorContains(t, err, "set 1 to 65535, or off", text)
	}
}

func FuzzParsePort(f *testing.F) {
	f.Add(" 09646")
	f.Add("Off")
	f.Fuzz(func(t *testing.T, text string) {
		port, enabled, err := ParsePort(text)
		require.Equal(t, enabled, err == nil && port >= 1 && port <= 65535)
		if enabled {
			again, _, _ := ParsePort(strconv.Itoa(port))
			require.Equal(t, port, again)
		}
	})
}

func TestPortFallsBackWithAWarning(t *testing.T) {
	core, logged := observer.New(zap.WarnLevel)
	opened := func(c Config) string {
		socket, err := listen(t.Context(), c, zap.New(core))
		require.NoError(t, err)
		t.Cleanup(func() { _ = socket.Close() })
		return socket.Addr().String()
	}
	address := porttest.Address(t)
	require.NotEqual(t, address, opened(Config{Listen: address, Reserved: []string{"", address}}))
	require.Equal(t, errReserved.Error(), logged.TakeAll()[0].ContextMap()["error"])

	require.Equal(t, address, opened(Config{Listen: address, Reserved: []string{""}}))
	require.Empty(t, logged.TakeAll())

	require.NotEqual(t, address, opened(Config{Listen: address}))
	require.Contains(t, logged.TakeAll()[0].Message, "set iggy.relay_port")
}

func TestFreePortIsNoListenersPort(t *testing.T) {
	offers := []string{porttest.Address(t), porttest.Address(t), porttest.Address(t)}
	reserved := offers[:2]
	socket, err := firstUnreserved(Config{Reserved: reserved}, func() (net.Listener, error) {
		next := offers[0]
		offers = offers[1:]
		return net.Listen("tcp", next)
	})
	require.NoError(t, err)
	defer socket.Close()
	require.Empty(t, offers)
	for _, address := range reserved {
		listener, err := net.Listen("tcp", address)
		require.NoError(t, err, "the relay has released the port")
		require.NoError(t, listener.Close())
	}
}
