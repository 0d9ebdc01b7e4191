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
