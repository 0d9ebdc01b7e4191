package codec

import (
	"fmt"
	"math"

	iggcon "github.com/apache/iggy/foreign/go/contracts"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// The client's name and version, which the server logs.
const (
	clientName    = "iggy-kafka-gateway"
	clientVersion = "1"
)

// Credentials are a token or, if that is empty, a username and password.
type Credentials struct{ Username, Password, Token string }

// BindSecret is random. With server 0.10, it lets another connection continue a session.
type BindSecret [32]byte

// introduction begins a login. The frame gets its full capacity at once, because growing it would leave a copy of the
// secret in memory.
func introduction(version frame.Version) writer {
	return writer(frame.New(128 + 2*MaxName)).u32(uint32(version)).name(clientName).name(clientVersion)
}

// ProbeVersion is a login with a protocol version that no server accepts. The server's refusal names the versions
// that it does accept.
func ProbeVersion() Request {
	const ancient Dialect = 1
	return ancient.Register(BindSecret{}, Credentials{})
}

// Register authenticates and opens a session. The caller should clear the frame after sending it.
func (d Dialect) Register(secret BindSecret, c Credentials) Request {
	w := introduction(d.Version())
	if d == V010 {
		w = append(w, secret[:]...)
	}
	if c.Token != "" {
		w = w.name(c.Token)
	} else {
		w = w.name(c.Username).name(c.Password)
	}
	return d.Stamp(write(frame.Register, w.u32(0)))
}

// Bind attaches a connection to a session of server 0.10, on any node. The response is that to
// Register, without a result section. The caller should clear the frame after sending it.
func Bind(session frame.Sender, secret BindSecret) Request {
	// Bind needs the session's number, and a position in the metadata log. The number is the position of the
	// session's login, so it serves as both.
	w := append(introduction(V010.Version()), session.Client[:]...).u64(session.Session).u64(session.Session)
	return read(codeBind, append(w, secret[:]...))
}

// Logout ends a session of server 0.10, which otherwise outlives its connections.
func Logout() Request { return V010.Stamp(write(opLogout, frame.New(0))) }

// Session is the response to Register.
type Session struct {
	User          uint32
	ID            uint64
	Protocol      frame.Version
	ServerVersion string
}

// DecodeSession decodes the payload of the response to Register.
func DecodeSession(payload []byte) (Session, error) {
	r := reader{rest: payload}
	s := Session{User: r.u32(), ID: r.u64(), Protocol: frame.Version(r.u32()), ServerVersion: r.name()}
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
	address, _ := r.client()
	return address, r.err
}

// DecodeOwnUserID returns the user in a response to GetMe.
func DecodeOwnUserID(body []byte) (uint32, error) {
	r := reader{rest: body}
	r.u32() // client ID
	id := r.u32()
	return id, r.err
}

// GetClients lists the connections of one node.
func GetClients() Request { return read(codeGetClients, frame.New(0)) }

// DecodeClients returns their addresses.
func DecodeClients(body []byte) ([]string, error) {
	return decodeClients(body, func(uint32) bool { return true })
}

// DecodeAuthenticatedClients omits the connections that have not logged in, or have lost their session.
func DecodeAuthenticatedClients(body []byte) ([]string, error) {
	const noUser = math.MaxUint32
	return decodeClients(body, func(user uint32) bool { return user != noUser })
}

func decodeClients(body []byte, include func(user uint32) bool) ([]string, error) {
	r := reader{rest: body}
	var addresses []string
	for r.more() {
		address, user := r.client()
		if include(user) {
			addresses = append(addresses, address)
		}
	}
	return addresses, r.err
}

func (r *reader) client() (address string, user uint32) {
	r.u32() // client ID
	user = r.u32()
	r.take(1) // transport
	address = string(r.bytes32())
	r.u32() // number of consumer groups
	return address, user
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
