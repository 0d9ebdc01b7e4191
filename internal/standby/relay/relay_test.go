package relay

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"io"
	"net"
	"os"
	"slices"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil"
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

func failing(r *Relay) float64 { return testutil.ToFloat64(r.failing) }

func TestStandbyReportsThatItCannotRelay(t *testing.T) {
	active := open(t)
	standby, stop := follow(t, active.Contact())
	require.Equal(t, 1.0, failing(standby))

	l := serve(t, active)
	require.Eventually(t, func() bool { return failing(standby) == 0 }, time.Minute, time.Millisecond)
	require.NoError(t, l.Close())
	require.Eventually(t, func() bool { return failing(standby) == 1 }, time.Minute, time.Millisecond)

	stop()
	require.Zero(t, failing(standby), "a standby that takes over relays nothing")
}

func TestNeitherATakeoverNorADisabledRelayIsReported(t *testing.T) {
	standby := open(t)
	standby.takeover = time.Hour
	silent := open(t).Contact()
	defer standby.Follow(func() ([]byte, bool) { return silent, true })()
	require.Eventually(t, standby.Settled, time.Minute, time.Millisecond)
	require.Zero(t, failing(standby))

	withoutContact, _ := follow(t, nil)
	require.Zero(t, failing(withoutContact))
}

func TestStandbyDropsAStalledClientWithTheActiveGateway(t *testing.T) {
	r := open(t)
	l := serve(t, r)
	_, client := connect(t, r, l)
	server, active := connect(t, r, l)
	joined := make(chan struct{})
	go func() {
		defer close(joined)
		join(t.Context(), client.(*net.TCPConn), server.(*net.TCPConn))
	}()
	response := make([]byte, 1<<20)
	var err error
	for err == nil {
		require.NoError(t, active.SetWriteDeadline(time.Now().Add(300*time.Millisecond)))
		_, err = active.Write(response)
	}
	require.ErrorIs(t, err, os.ErrDeadlineExceeded)
	require.False(t, disconnected(server.(*net.TCPConn)))
	require.NoError(t, active.(*net.TCPConn).SetLinger(0))
	require.NoError(t, active.Close())
	select {
	case <-joined:
	case <-time.After(time.Minute):
		t.Fatal("the standby keeps the connection")
	}
}

func TestConnectionsWithoutAPermitStayInTheBacklog(t *testing.T) {
	r := open(t)
	l := serve(t, r)
	for range 3 {
		require.False(t, refuses(r))
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var taken int
	acceptAll(ctx, l, make(chan struct{}, 2), func(conn *net.TCPConn) bool {
		require.NoError(t, conn.Close())
		taken++
		if taken == 2 {
			cancel()
		}
		return taken <= 2
	})
	require.Equal(t, 2, taken)
}

func TestConfirmedClientsReleaseTheirPermits(t *testing.T) {
	active := open(t)
	l := serve(t, active)
	standby, _ := follow(t, active.Contact())
	for range max(maxUnconfirmed, maxHandshakes) + 1 {
		connect(t, standby, l)
	}
}

// Gateways of different releases exchange these bytes.
func TestFixtureOfContactAndRequest(t *testing.T) {
	var stored contact
	require.NoError(t, json.Unmarshal([]byte(`{"address":"kafka-1:9646","key":"key"}`), &stored))
	require.Equal(t, "kafka-1:9646", stored.Address)
	header, err := hex.DecodeString("7ea701257c37c193a51576897d1b2c2d4592e453fbe85f9871b3e4c4c0b6b2c10028")
	require.NoError(t, err)
	sent := append(header, `{"listener":"listen","client":"[::1]:5"}`...)
	asked, err := decodeRequest(bytes.NewReader(sent), stored.Key, []byte("0123456789abcdef")[:nonceSize])
	require.NoError(t, err)
	require.Equal(t, "listen [::1]:5", asked.Listener+" "+asked.Client.String())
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
