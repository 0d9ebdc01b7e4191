package codec

import (
	"math"
	"time"

	"github.com/iggykafka/gateway/core/backend/iggy/internal/driver/vsr/frame"
)

// GetTokens asks for the user's own personal access tokens. It needs no permission.
func GetTokens() Request { return read(codeGetTokens, frame.New(0)) }

// DecodeTokens returns the expiry times of the tokens that have one, by name.
func DecodeTokens(body []byte) (map[string]time.Time, error) {
	r, tokens := reader{rest: body}, map[string]time.Time{}
	for r.more() {
		if name, micros := r.name(), r.u64(); micros != 0 && micros <= math.MaxInt64 {
			tokens[name] = time.UnixMicro(int64(micros))
		}
	}
	return tokens, r.err
}
