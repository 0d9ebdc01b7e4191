package transcript

import (
	"encoding/binary"
	"encoding/hex"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/transport"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/codec"
	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func sealed(r codec.Request) []byte {
	frame.Seal(r.Frame, r.Command, frame.Sender{Number: 7})
	return r.Frame
}

// reply returns a response of Iggy 0.9 to the request with the number 7.
func reply(body []byte) []byte {
	header := make([]byte, frame.HeaderSize)
	binary.LittleEndian.PutUint32(header[48:], uint32(len(header)+len(body)))
	header[60] = 8
	header[200] = 7
	return append(header, body...)
}

// exchange describes a request and its responses, which arrive in pieces of a size.
func exchange(request, responses []byte, piece int) (lines []string) {
	note := func(line string) { lines = append(lines, line) }
	out, in := streamsFor(request)
	out.feed(request, note)
	for part := range slices.Chunk(responses, piece) {
		in.feed(part, note)
	}
	if len(in.head) > 0 {
		note(in.incomplete())
	}
	return lines
}

func TestOnlyHeadersAndStatusesAreDescribed(t *testing.T) {
	const secret = "hunter2"
	login := sealed(codec.V09.Register(codec.BindSecret{}, codec.Credentials{Token: secret}))
	garbage := []byte(strings.Repeat(secret, 100))
	rejection := []byte{1, 0, 0, 0, 0, 0, 0, 0, 42, 0, 0, 0}
	for name, test := range map[string]struct {
		request, responses []byte
		want               string
	}{
		"a login":          {login, reply(append(make([]byte, 4), secret...)), `^> operation=1 .* body=hidden\n< number=7 status=0 .* body=11 result=0$`},
		"a rejected write": {sealed(codec.CreateStream(secret)), reply(rejection), `^> operation=128 .* body=8\n< .* result=42$`},
		"a read":           {sealed(codec.GetStream(secret)), reply(garbage), `^> operation=2 code=200 number=7 .*\n< .* body=700$`},
		"a wrong length":   {login, slices.Concat(reply(nil), garbage, reply(nil)), `body=0\n< malformed frame: kind \d+$`},
		"another protocol": {transport.Ping(), slices.Repeat([]byte{1}, 300), `\n< malformed frame: kind 1: (01){256}$`},
		"a short response": {transport.Ping(), []byte("HTTP"), `\n< only 4 bytes of a response: 48545450$`},
		"a refused probe":  {sealed(codec.ProbeVersion()), []byte("HTTP"), `\n< only 4 bytes of a response: 48545450$`},
		"a repeated login": {login, garbage, `\n< malformed frame: kind \d+$`},
		"a part of it":     {login, []byte(secret), `\n< only 7 bytes of a response$`},
		"Iggy 0.8": {
			append([]byte{11, 0, 0, 0, 38, 0, 0, 0}, secret...), slices.Concat([]byte{0, 0, 0, 0, 7, 0, 0, 0}, []byte(secret), []byte{42, 0, 0, 0, 0, 0, 0, 0}),
			`^> code=38 body=hidden\n< status=0 body=7\n< status=42 body=0$`,
		},
	} {
		for _, piece := range []int{1, 5, 1000} {
			text := strings.Join(exchange(test.request, test.responses, piece), "\n")
			require.Regexp(t, test.want, text, name)
			require.NotContains(t, text, secret, name)
			require.NotContains(t, text, hex.EncodeToString([]byte(secret)), name)
		}
	}
}

func FuzzPiecesMakeNoDifference(f *testing.F) {
	f.Add(sealed(codec.CreateStream("s")), reply(make([]byte, 20)), uint8(3))
	f.Add([]byte{4, 0, 0, 0, 1, 0, 0, 0}, make([]byte, 16), uint8(0))
	f.Fuzz(func(t *testing.T, request, responses []byte, piece uint8) {
		require.Equal(t, exchange(request, responses, len(responses)+1), exchange(request, responses, int(piece)+1))
	})
}
