package main

import (
	"bytes"
	"crypto/cipher"
	"io"
	"net"
	"testing"

	"github.com/stretchr/testify/require"
)

// recordingAEAD keeps what it was given to encrypt.
type recordingAEAD struct {
	cipher.AEAD
	sealed  []byte
	largest int
}

func (a *recordingAEAD) Seal(dst, nonce, plaintext, additional []byte) []byte {
	a.sealed, a.largest = append(a.sealed, plaintext...), max(a.largest, len(plaintext))
	return a.AEAD.Seal(dst, nonce, plaintext, additional)
}

// A control that encrypted more than TLS does would make the server look better than it is.
func TestCipherEncryptsEachByteOnceAndSpeaksInTheClear(t *testing.T) {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer listener.Close()
	client, err := dialCipher(t.Context(), "tcp", listener.Addr().String())
	require.NoError(t, err)
	defer client.Close()
	server, err := listener.Accept()
	require.NoError(t, err)
	defer server.Close()

	control := client.(*cipherConn)
	gcm := control.aead
	sent := bytes.Repeat([]byte("abc"), bulk+1)
	for _, way := range []struct{ from, to net.Conn }{{client, server}, {server, client}} {
		aead := &recordingAEAD{AEAD: gcm}
		control.aead = aead
		written := make(chan error, 1)
		go func() {
			_, err := io.Copy(way.from, bytes.NewReader(sent))
			written <- err
		}()
		received := make([]byte, len(sent))
		_, err := io.ReadFull(way.to, received)
		require.NoError(t, err)
		require.NoError(t, <-written)
		require.True(t, bytes.Equal(sent, received), "what came is not what was sent")
		require.True(t, bytes.Equal(sent, aead.sealed), "%d bytes of %d were encrypted", len(aead.sealed), len(sent))
		require.Equal(t, tlsRecord, aead.largest)
	}
}
