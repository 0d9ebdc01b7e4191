package dispatch

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/common/capability"
)

// logTurnedOff logs the name of each middleware that turns off one of two optimizations: handling
// several Produce requests of a connection at once, and sending fetched records directly from
// files.
func (t *Table) logTurnedOff(log *zap.Logger) {
	// The second result of Overlap names the middleware, if any, that allows only one request at a
	// time.
	if _, name := t.Overlap(kmsg.Produce.Int16()); name != "" {
		capability.LogTurnedOff(log, name, capability.OverlappingProduce)
	}
	// Middleware sees the records of a response, so any middleware around Fetch requires them to be
	// read into memory.
	for _, name := range t.Chain(kmsg.Fetch.Int16()) {
		capability.LogTurnedOff(log, name, capability.ZeroCopyFetch)
	}
}
