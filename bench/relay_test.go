package main

import (
	"bytes"
	"crypto/rand"
	"io"
	"net"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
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
