package codec

import (
	"fmt"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

// The client's name and version, which the server logs.
const (
	clientName    = "iggy-kafka-gateway"
	clientVersion = "1"
)

// Credentials are a token or, if that is empty, a username and password.
type Credentials struct{ Username, Password, Token string }

// Register authenticates. The caller should clear the frame after sending it.
func Register(version frame.Version, c Credentials) Request {
	// The frame never grows, so no copy of the secret is left behind.
	w := writer(frame.New(64 + 2*MaxName)).u32(uint32(version)).name(clientName).name(clientVersion)
	if c.Token != "" {
		w = w.name(c.Token)
	} else {
		w = w.name(c.Username).name(c.Password)
	}
	return write(frame.Register, w.u32(0))
}

// Session is the response to Register.
type Session struct {
	ID            uint64
	ServerVersion string
}

// DecodeSession decodes the payload of the response to Register.
func DecodeSession(payload []byte) (Session, error) {
	r := reader{rest: payload}
	r.u32() // user ID
	s := Session{ID: r.u64()}
	r.u32() // protocol version
	s.ServerVersion = r.name()
	if s.ID == 0 {
		r.fail("session 0")
	}
	return s, r.err
}

// Ping keeps a session alive.
func Ping() Request { return Request{Command: frame.Ping, Frame: frame.New(0)} }

// GetMe asks for the server's entry for this connection.
func GetMe() Request { return read(codeGetMe, frame.New(0)) }

// DecodeMe returns the address by which the server knows the connection.
func DecodeMe(body []byte) (string, error) {
	r := reader{rest: body}
	address := r.client()
	return address, r.err
}

// GetClients lists the connections of one node.
func GetClients() Request { return read(codeGetClients, frame.New(0)) }

// DecodeClients returns their addresses.
func DecodeClients(body []byte) ([]string, error) {
	r := reader{rest: body}
	var addresses []string
	for r.more() {
		addresses = append(addresses, r.client())
	}
	return addresses, r.err
}

func (r *reader) client() (address string) {
	r.take(4 + 4 + 1) // client ID, user ID, transport
	address = string(r.bytes32())
	r.u32() // number of consumer groups
	return address
}

// GetStats asks for the server's statistics.
func GetStats() Request { return read(codeGetStats, frame.New(0)) }

// DecodeStats decodes them. The layout has not changed since server 0.8.
func DecodeStats(body []byte) (*iggcon.Stats, error) {
	var stats iggcon.Stats
	if err := stats.UnmarshalBinary(body); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrMalformed, err)
	}
	return &stats, nil
}
