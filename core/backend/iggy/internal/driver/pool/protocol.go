package pool

// Protocol is the framing and the error meanings of one protocol version. It must be safe
// for concurrent use.
type Protocol interface {
	// HeaderSize is the length of a response's header.
	HeaderSize() int
	// ParseHeader reads the header of a response. An error closes the connection.
	ParseHeader(header []byte) (Header, error)
	// Unsolicited is called with the first bytes, perhaps less than a header, of a response
	// that no request awaits. An error closes the connection, and nil skips the response.
	Unsolicited(start []byte) error
	// Judge says what a response means for its request and its connection. With any verdict
	// but Answered, it also returns the reason.
	Judge(r *Request, response Response) (Verdict, error)
	// Ping returns a new request that has no effect.
	Ping() []byte
	// NewSession returns a session with the gateway's own credentials. It sends nothing.
	NewSession() Session
}

// Session is a client's identity at the server. Each of a pool's connection slots keeps its
// session from one connection to the next, so a protocol can resume it. One goroutine uses
// it at a time.
type Session interface {
	// Open authenticates a new connection. It returns the address by which the server lists the connection, or "" if
	// that is its local address. An error for which transport.IsFinal is true makes Pool.WaitUp fail.
	Open(c *Conn) (peer string, err error)
	// Seal writes the session's identity and the next request number into a request's header. It returns the
	// Header.Number that the response will have.
	Seal(frame []byte) (number uint64)
	// Close ends the session on a working connection, which is closed afterwards.
	Close(c *Conn)
}

// Header is what the pool needs of a response's header.
type Header struct {
	// Number identifies the request. It is 0 in a protocol without request numbers.
	Number   uint64
	Status   uint32
	BodySize int64
}

// Verdict is the meaning of a response. Every verdict but Answered and Pending closes the connection.
type Verdict uint8

const (
	// Answered passes the response to the caller.
	Answered Verdict = iota
	// AnsweredLast passes the response to the caller, but the connection cannot carry another request.
	AnsweredLast
	// Dropped means that the server has ended the session, and the request had no effect.
	Dropped
	// Undecided means that the response does not show whether the request had an effect. It counts as lost.
	Undecided
	// Pending means that the result is not final yet. The pool repeats the same bytes on the same
	// connection, until the request timeout makes the request Undecided.
	Pending
)
