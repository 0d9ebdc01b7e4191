package main

import (
	"bytes"
	"context"
	"crypto/rand"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

// The relay delays the first byte, passes on more than its queue holds, and forwards the end.
func TestRelay(t *testing.T) {
	response := make([]byte, 2*relayChunks*relayChunkBytes)
	_, _ = rand.Read(response)
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer server.Close()
	r, err := startRelay(t.Context(), server.Addr().String())
	require.NoError(t, err)
	defer r.close()
	const delay = 20 * time.Millisecond
	r.setDelay(delay)

	client, err := net.Dial("tcp", r.address())
	require.NoError(t, err)
	defer client.Close()
	accepted, err := server.Accept()
	require.NoError(t, err)
	_, err = client.Write([]byte("request"))
	require.NoError(t, err)
	request := make([]byte, len("request"))
	_, err = io.ReadFull(accepted, request)
	require.NoError(t, err)
	require.Equal(t, "request", string(request))

	earliest := time.Now().Add(delay)
	go func() {
		_, _ = accepted.Write(response)
		accepted.Close()
	}()
	got := make([]byte, 1)
	_, err = io.ReadFull(client, got)
	require.NoError(t, err)
	require.False(t, time.Now().Before(earliest)) // load can only make it later
	rest, err := io.ReadAll(client)
	require.NoError(t, err)
	require.True(t, bytes.Equal(response, append(got, rest...)))
}

func TestCopyRelay(t *testing.T) {
	server, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer server.Close()
	port, err := porttest.Reserve()
	require.NoError(t, err)
	defer port.Release()
	ctx, stop := context.WithCancel(t.Context())
	stopped := make(chan error, 1)
	go func() { stopped <- run(ctx, []string{copyCommand, port.Address, server.Addr().String()}) }()
	var client net.Conn
	require.Eventually(t, func() bool { client, err = net.Dial("tcp", port.Address); return err == nil }, time.Minute, time.Millisecond)
	defer client.Close()

	sent := make([]byte, 3*copyBufferBytes)
	_, _ = rand.Read(sent)
	go func() { _, _ = client.Write(sent) }()
	go func() {
		if accepted, err := server.Accept(); err == nil {
			_, _ = io.CopyN(accepted, accepted, int64(len(sent)))
			accepted.Close()
		}
	}()
	echoed, err := io.ReadAll(client)
	require.NoError(t, err)
	require.True(t, bytes.Equal(sent, echoed))
	stop()
	require.NoError(t, <-stopped)
	require.ErrorContains(t, run(ctx, []string{copyCommand}), "requires the address")
}

// The rows work on little load. An embedded store takes the place of a gateway on Iggy.
func TestDataPathRows(t *testing.T) {
	d := dataPath{options: defaults(), networkBytes: 20 << 10, delay: time.Millisecond, relay: new(relay)}
	d.partition, d.bytes, d.evict, d.rate, d.duration = 4, 64<<10, 1, 200, 20*time.Millisecond
	on := &target{name: gatewayName, addr: gatewaytest.Start(t)}
	got := map[string]float64{}
	for _, row := range dataPathRows {
		require.NoError(t, row.run(d, t.Context(), on, func(figure, _ string, v float64) { got[figure] = v }), row.name)
	}
	for _, figure := range []string{
		"produce to 4 partitions, with delay", "produce to 200 partitions, without delay", "consume from 200 partitions, with delay",
		"end to end p50 at 200/s, with delay", "transaction p50, without delay", "produce, prepared", "consume, library", "ten groups tail",
		oneGroupZstd, tenGroupsZstd,
	} {
		require.Positive(t, got[figure], figure)
	}
}

func TestDataPathRatios(t *testing.T) {
	rep := newReport(nil, 1)
	put := func(name, figure, unit string, v float64) { rep.sink(&target{name: name})(figure, unit, v) }
	put(gatewayName, "latency"+delayed, "ms", 8)
	put(gatewayName, "latency"+undelayed, "ms", 2)
	put(gatewayName, "read"+delayed, "MB/s", 90)
	put(gatewayName, "read"+undelayed, "MB/s", 100)
	put(baselineName, "read"+delayed, "MB/s", 30)
	put(baselineName, "read"+undelayed, "MB/s", 60)
	put(nativeName, "produce, prepared", "MB/s", 400)
	put(gatewayName, "produce, library", "MB/s", 100)
	put(kafkaName, "produce, library", "MB/s", 50)
	put(gatewayName, "produce, prepared", "MB/s", 150)
	put(relayedName, "produce, prepared", "MB/s", 300)
	put(gatewayName, "produce, prepared server CPU", "ms/MB", 3)
	put(relayedName, "produce, prepared server CPU", "ms/MB", 2)
	put(gatewayName, oneGroupZstd+" server CPU", "ms/MB", 4)
	put(gatewayName, tenGroupsZstd+" server CPU", "ms/MB", 5)
	var out bytes.Buffer
	dataPath{delay: 2 * time.Millisecond, iggy: &localServer{target: &target{}}}.print(&out, rep)
	for _, line := range []string{
		`read, with delay +MB/s +90.00 +30.00 +– +– +– +3.00`,
		`latency, round trips added by the delay +3.00 +–`,
		`read, with to without delay +0.90 +0.50`,
		`produce, library, to native prepared +0.25 +–`,
		`produce, library, to Kafka +2.00 +–`,
		`produce, prepared, to native behind the relay +0.50 +–`,
		`produce, prepared server CPU, to the relay +1.50 +–`,
		`ten groups read zstd server CPU, to one group +1.25 +–`,
	} {
		require.Regexp(t, line, out.String())
	}
}

func TestDataPathArguments(t *testing.T) {
	for want, args := range map[string][]string{
		"requires -iggy":   {"-gateway", "g"},
		"must be positive": {"-gateway", "g", "-iggy", "i", "-delay", "0"},
		"is not one of":    {"-only", "nonsense"},
		"no such file":     {"-gateway", "g", "-iggy", t.TempDir() + "/absent"},
	} {
		require.ErrorContains(t, run(t.Context(), append([]string{dataPathCommand}, args...)), want)
	}
}
