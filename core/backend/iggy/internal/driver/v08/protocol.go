package v08

import (
	"encoding/binary"
	"errors"
	"fmt"

	ierror "github.com/apache/iggy/foreign/go/errors"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/pool"
)

// The frames of server 0.8. All integers are little-endian.
//
//	request:  u32 length of what follows · u32 command · body
//	response: u32 status, 0 for success  · u32 length of the body · body
const headerSize = 8

var le = binary.LittleEndian

var (
	errUnsolicited = errors.New("the Iggy server sent a reply that nobody asked for")
	errStopping    = errors.New("the Iggy server is stopping")
)

// protocol implements pool.Protocol.
type protocol struct{ cfg driver.Config }

func (protocol) HeaderSize() int { return headerSize }

func (protocol) ParseHeader(header []byte) (pool.Header, error) {
	return pool.Header{Status: le.Uint32(header), BodySize: int64(le.Uint32(header[4:]))}, nil
}

// Unsolicited always closes the connection: responses have no request numbers, so later ones could not be matched. A
// server that shuts down gracefully sends an unsolicited error to every client.
func (protocol) Unsolicited(start []byte) error {
	if len(start) >= headerSize && ierror.Code(le.Uint32(start)) == ierror.DisconnectedCode {
		return errStopping
	}
	return errUnsolicited
}

func (protocol) Judge(r *pool.Request, response pool.Response) (pool.Verdict, error) {
	err := statusError(response)
	switch code := driver.Code(err); {
	case err == nil:
	case endsSession(code):
		return pool.Dropped, fmt.Errorf("%w: %w", driver.ErrSessionDropped, err)
	case outOfStep(code):
		return pool.AnsweredLast, err
	// The code is neither a rejection of the send nor a known disk error, so the messages may have been stored.
	case r.Name == pool.NameSend && !rejectsSend(code) && writeFailure(err) == driver.NoWriteFailure:
		return pool.Undecided, err
	}
	return pool.Answered, nil
}

func (protocol) Ping() []byte { return newRequest(codePing).frame() }

func (p protocol) NewSession() pool.Session { return pooledSession{cfg: p.cfg} }

// statusError returns the server's error, or nil.
func statusError(response pool.Response) error {
	if response.Status == 0 {
		return nil
	}
	return ierror.FromCode(ierror.Code(response.Status))
}

// endsSession reports whether the server closes the connection after a code, or has forgotten
// its user. The request was not executed.
func endsSession(code ierror.Code) bool {
	switch code {
	case ierror.DisconnectedCode, ierror.StaleClientCode, ierror.UnauthenticatedCode, ierror.NotConnectedCode,
		ierror.ClientShutdownCode, ierror.ClientNotFoundCode:
		return true
	}
	return false
}

// rejectsSend reports whether a code proves that a send stored nothing. Any other code,
// such as one about a disk, leaves the outcome open.
func rejectsSend(code ierror.Code) bool {
	switch code {
	case ierror.InvalidCommandCode, ierror.InvalidFormatCode, ierror.FeatureUnavailableCode, ierror.InvalidIdentifierCode,
		ierror.UnauthorizedCode, ierror.InvalidUtf8Code, ierror.InvalidNumberEncodingCode, ierror.InvalidSizeBytesCode,
		ierror.StreamIdNotFoundCode, ierror.StreamNameNotFoundCode, ierror.InvalidStreamNameCode, ierror.InvalidStreamIdCode,
		ierror.TopicIdNotFoundCode, ierror.TopicNameNotFoundCode, ierror.InvalidTopicNameCode, ierror.InvalidTopicIdCode,
		ierror.PartitionNotFoundCode, ierror.NoPartitionsCode, ierror.TopicFullCode,
		ierror.InvalidMessagesCountCode, ierror.TooBigUserHeadersCode, ierror.InvalidHeaderKeyCode, ierror.InvalidHeaderValueCode,
		ierror.TooBigMessagePayloadCode, ierror.TooManyMessagesCode, ierror.EmptyMessagePayloadCode,
		ierror.InvalidMessagePayloadLengthCode, ierror.InvalidMessageChecksumCode, ierror.InvalidKeyValueLengthCode,
		ierror.NonZeroOffsetCode, ierror.NonZeroTimestampCode, ierror.MissingIndexCode, ierror.InvalidIndexesByteSizeCode,
		ierror.InvalidIndexesCountCode, ierror.InvalidMessagesSizeCode, ierror.TooSmallMessageCode, ierror.InvalidOffsetCode:
		return true
	}
	return false
}

// outOfStep reports whether the server may have sent an error code without reading the whole request. It would then
// misread the remaining bytes as the next request, so the connection cannot be used again.
func outOfStep(code ierror.Code) bool {
	return code == ierror.InvalidCommandCode || code == ierror.InvalidFormatCode || code == ierror.InvalidIdentifierCode
}
