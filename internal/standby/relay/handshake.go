package relay

import (
	"context"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/binary"
	"encoding/json"
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"
)

// In a handshake, the active gateway sends a nonce. The standby responds with the HMAC-SHA-256 of the
// nonce and its request, the request's size in two bytes, and the request as JSON. The active gateway
// confirms with one byte, or closes the connection.

const (
	nonceSize        = 16
	handshakeTimeout = 5 * time.Second
)

var errWrongKey = errors.New("the request is signed with another key")

// contact is how a standby reaches the active gateway.
type contact struct {
	Address string `json:"address"`
	Key     string `json:"key"`
}

// request names the listener that a standby wants.
type request struct {
	Listener string `json:"listener"`
	// Client is zero if the standby only wants to know for how long the listener is open.
	Client netip.AddrPort `json:"client"`
}

func sign(key string, nonce, body []byte) []byte {
	mac := hmac.New(sha256.New, []byte(key))
	mac.Write(nonce)
	mac.Write(body)
	return mac.Sum(nil)
}

// dial returns a connection that the active gateway has confirmed.
func (c contact) dial(ctx context.Context, asked request) (*net.TCPConn, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", c.Address)
	if err != nil {
		return nil, err
	}
	defer closeAfter(ctx, conn)()
	if err := writeRequest(conn, c.Key, asked); err != nil {
		_ = conn.Close()
		return nil, err
	}
	return conn.(*net.TCPConn), nil
}

func writeRequest(conn net.Conn, key string, asked request) error {
	nonce := make([]byte, nonceSize)
	if _, err := io.ReadFull(conn, nonce); err != nil {
		return err
	}
	body, err := json.Marshal(asked)
	if err != nil {
		return err
	}
	size := binary.BigEndian.AppendUint16(nil, uint16(len(body))) // #nosec G115 -- a configuration key and an address
	if _, err := conn.Write(slices.Concat(sign(key, nonce, body), size, body)); err != nil {
		return err
	}
	_, err = io.ReadFull(conn, make([]byte, 1))
	return err
}

func readRequest(ctx context.Context, conn net.Conn, key string) (request, error) {
	ctx, cancel := context.WithTimeout(ctx, handshakeTimeout)
	defer cancel()
	defer closeAfter(ctx, conn)()
	nonce := make([]byte, nonceSize)
	_, _ = rand.Read(nonce) // it never fails
	if _, err := conn.Write(nonce); err != nil {
		return request{}, err
	}
	return decodeRequest(conn, key, nonce)
}

func decodeRequest(r io.Reader, key string, nonce []byte) (asked request, err error) {
	var header struct {
		Signature [sha256.Size]byte
		Size      uint16
	}
	if err := binary.Read(r, binary.BigEndian, &header); err != nil {
		return asked, err
	}
	body, err := io.ReadAll(io.LimitReader(r, int64(header.Size)))
	if err != nil {
		return asked, err
	}
	if !hmac.Equal(header.Signature[:], sign(key, nonce, body)) {
		return asked, errWrongKey
	}
	err = json.Unmarshal(body, &asked)
	return asked, err
}

func confirm(conn net.Conn) error {
	_, err := conn.Write([]byte{1})
	return err
}
