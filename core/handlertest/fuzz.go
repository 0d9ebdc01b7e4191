package handlertest

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/handler"
)

// fuzzMemory is the request_memory that Fuzz allows.
const fuzzMemory = 64 << 20

// Fuzz fuzzes a handler's request schema against the codec, without calling Handle. If the schema accepts a
// body, the codec must not panic on it, and the decoded request must not take more memory than the schema has
// predicted.
func Fuzz(f *testing.F, h handler.Handler) {
	spec := h.Spec()
	for v := spec.Min; v <= spec.Max; v++ {
		for _, fill := range []filling{empty, one, three, nulls} {
			f.Add(v, filled(h, v, fill).AppendTo(nil))
		}
	}
	f.Add(spec.Max, []byte{0xff, 0xff, 0xff, 0xff, 0x0f})
	f.Fuzz(func(t *testing.T, version int16, body []byte) {
		if !spec.Contains(version) {
			return
		}
		res, err := spec.Schema.Check(version, body, fuzzMemory)
		if err != nil {
			return
		}
		req := h.NewRequest()
		req.SetVersion(version)
		if req.ReadFrom(body) != nil {
			return // the handler's policy for malformed requests applies
		}
		require.LessOrEqual(t, costOf(req), res.Cost+knownTagSlack(body), "decoding took more memory than the walk said")
	})
}

// knownTagSlack bounds the memory that known tagged fields add to the decoded value beyond the schema's
// prediction: their bytes, which are already charged with the frame, and a pointer and a header for each.
func knownTagSlack(body []byte) int64 { return 64 * int64(len(body)) }
