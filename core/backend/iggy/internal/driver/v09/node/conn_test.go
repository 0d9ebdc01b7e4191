package node

import (
	"bytes"
	"encoding/binary"
	"io"
	"net"
	"runtime"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/v09/frame"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

const maxReply = 128 << 20

// reply has the number 0, as the response to a login has.
func reply(declared uint32, body string) []byte {
	b := make([]byte, frame.HeaderSize)
	binary.LittleEndian.PutUint32(b[48:], frame.HeaderSize+declared)
	b[60] = 8
	return append(b, body...)
}

// respond logs in to a server that responds with the given bytes and closes the connection.
func respond(with []byte) (Response, error) {
	ours, theirs := net.Pipe()
	request, done := codec.Register(codec.Protocol, codec.Credentials{}), make(chan struct{})
	go func() {
		defer close(done)
		_, _ = io.CopyN(io.Discard, theirs, int64(len(request.Frame)))
		_, _ = io.Copy(theirs, bytes.NewReader(with))
		_ = theirs.Close()
	}()
	c := newConn(ours, maxReply)
	response, err := c.roundTrip(request, nil)
	c.shutdown()
	<-done
	return response, err
}

func TestBadResponses(t *testing.T) {
	_, err := respond(reply(maxReply+1, ""))
	require.ErrorIs(t, err, driver.ErrReplyTooLarge)
	_, err = respond(make([]byte, frame.HeaderSize))
	require.ErrorIs(t, err, driver.ErrBadReply)
	_, err = respond(reply(5, "four"))
	require.ErrorIs(t, err, errServerClosed)
}

func TestResponseToAnotherRequestIsSkipped(t *testing.T) {
	stray := reply(5, "other")
	stray[200] = 1
	response, err := respond(slices.Concat(stray, reply(4, "ours"), reply(5, "again")))
	require.NoError(t, err)
	require.Equal(t, "ours", string(response.Body))
}

// FuzzResponse checks that a declared size claims little memory until the bytes arrive.
func FuzzResponse(f *testing.F) {
	for _, seed := range [][]byte{nil, reply(2, "ok"), reply(maxReply, "short"), reply(maxReply+1, ""), bytes.Repeat([]byte{13}, 300)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		response, _ := respond(sent)
		runtime.ReadMemStats(&after)
		require.True(t, bytes.Contains(sent, response.Body))
		require.Less(t, after.TotalAlloc-before.TotalAlloc, uint64(10<<20+8*len(sent)))
	})
}
