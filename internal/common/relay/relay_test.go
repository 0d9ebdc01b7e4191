package relay

import (
	"bytes"
	"io"
	"net"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(t *testing.T) *Relay {
	r, err := Open(t.Context(), Config{Listen: "127.0.0.1:0", Host: "127.0.0.1", Listeners: map[string]string{"listen": porttest.Address(t)}}, zap.NewNop())
	require.NoError(t, err)
	t.Cleanup(r.Close)
	return r
}

func serve(t *testing.T, r *Relay) net.Listener {
	socket, err := net.Listen("tcp", r.addresses["listen"])
	require.NoError(t, err)
	l := r.Attach("listen", socket)
	t.Cleanup(func() { _ = l.Close() })
	return l
}

func follow(t *testing.T, contact []byte) (standby *Relay, stop func()) {
	standby = open(t)
	stop = standby.Follow(func() ([]byte, bool) { return contact, true })
	t.Cleanup(stop)
	require.Eventually(t, standby.Settled, time.Minute, time.Millisecond)
	return standby, stop
}

func refuses(r *Relay) bool {
	conn, err := net.Dial("tcp", r.addresses["listen"])
	if err == nil {
		_ = conn.Close()
	}
	return err != nil
}

func connect(t *testing.T, through *Relay, l net.Listener) (client, server net.Conn) {
	client, err := net.Dial("tcp", through.addresses["listen"])
	require.NoError(t, err)
	t.Cleanup(func() { _ = client.Close() })
	server, err = l.Accept()
	require.NoError(t, err)
	t.Cleanup(func() { _ = server.Close() })
	require.Equal(t, client.LocalAddr().String(), server.RemoteAddr().String())
	return client, server
}

func TestConnectionOutlastsTheActiveListener(t *testing.T) {
	active := open(t)
	l := serve(t, active)
	standby, _ := follow(t, active.Contact())
	connect(t, active, l)
	client, server := connect(t, standby, l)
	require.NoError(t, l.Close())
	require.Eventually(t, func() bool { return refuses(standby) }, time.Minute, time.Millisecond)

	for _, ends := range [][2]net.Conn{{client, server}, {server, client}} {
		_, err := io.WriteString(ends[0], "hello")
		require.NoError(t, err)
		require.NoError(t, ends[0].(interface{ CloseWrite() error }).CloseWrite())
		got, err := io.ReadAll(ends[1])
		require.NoError(t, err)
		require.Equal(t, "hello", string(got))
	}
}

func TestTakeoverFreesThePortAndTheClientsOfASilentGateway(t *testing.T) {
	active := open(t)
	l := serve(t, active)
	standby, stop := follow(t, active.Contact())
	client, _ := connect(t, standby, l)
	stop()
	connect(t, standby, serve(t, standby))
	_, err := client.Read(make([]byte, 1))
	require.ErrorIs(t, err, io.EOF)
}

func TestStandbyRefusesWhatItCannotDeliver(t *testing.T) {
	active := open(t)
	early, _ := follow(t, active.Contact())
	require.True(t, refuses(early))
	serve(t, active)
	require.Eventually(t, func() bool { return !refuses(early) }, time.Minute, time.Millisecond)

	for _, contact := range [][]byte{nil, []byte("{"), bytes.Replace(active.Contact(), []byte(active.own.Key), []byte("old"), 1)} {
		standby, _ := follow(t, contact)
		require.True(t, refuses(standby), "%s", contact)
	}
}

func FuzzRequest(f *testing.F) {
	body, nonce := []byte(`{"listener":"listen","client":"[::1]:5"}`), []byte("nonce")
	f.Add(slices.Concat(sign("key", nonce, body), []byte{0, 40}, body))
	f.Fuzz(func(t *testing.T, sent []byte) {
		if asked, err := decodeRequest(bytes.NewReader(sent), "key", nonce); err == nil {
			require.Equal(t, "listen [::1]:5", asked.Listener+" "+asked.Client.String())
		}
		_, err := decodeRequest(bytes.NewReader(sent), "key", []byte("another"))
		require.Error(t, err)
	})
}
