package main

import (
	"context"
	"crypto/aes"
	"crypto/cipher"
	"net"
	"slices"
)

// tlsRecord is the most that TLS encrypts at once, in bytes (RFC 8446, section 5.1).
const tlsRecord = 16 << 10

// cipherConn is the control of a measurement of TLS. It speaks in the clear, and encrypts all
// that it writes and reads for nothing: the client has the least work that TLS gives it, and the
// server has none. What is lost with it is not the server's to win back.
//
// One goroutine may read while another writes.
type cipherConn struct {
	net.Conn
	aead    cipher.AEAD
	in, out []byte // where records are encrypted to
}

// dialCipher opens a cipherConn with AES-128-GCM, which Go's clients and servers agree on.
func dialCipher(ctx context.Context, network, addr string) (net.Conn, error) {
	block, err := aes.NewCipher(make([]byte, 16))
	if err != nil {
		return nil, err
	}
	aead, err := cipher.NewGCM(block)
	if err != nil {
		return nil, err
	}
	nc, err := new(net.Dialer).DialContext(ctx, network, addr)
	if err != nil {
		return nil, err
	}
	return &cipherConn{Conn: nc, aead: aead}, nil
}

// Read encrypts what has come, which costs GCM as much as to decrypt it.
func (c *cipherConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p[:min(len(p), bulk)])
	c.in = c.seal(c.in, p[:n])
	return n, err
}

// Write sends a part before it encrypts the next, so that the server works meanwhile.
func (c *cipherConn) Write(p []byte) (written int, err error) {
	for part := range slices.Chunk(p, bulk) {
		c.out = c.seal(c.out, part)
		n, err := c.Conn.Write(part)
		if written += n; err != nil {
			return written, err
		}
	}
	return written, nil
}

// seal encrypts p, record by record, and returns scratch to be used again.
func (c *cipherConn) seal(scratch, p []byte) []byte {
	var nonce [12]byte
	for record := range slices.Chunk(p, tlsRecord) {
		scratch = c.aead.Seal(scratch[:0], nonce[:], record, nil)
	}
	return scratch
}
