package dispatch

import (
	"github.com/twmb/franz-go/pkg/kmsg"
	"go.uber.org/zap"

	"github.com/iggykafka/gateway/internal/common/capability"
)

// logTurnedOff logs the middleware that keeps Produce or Fetch from its fastest path.
func (t *Table) logTurnedOff(log *zap.Logger) {
	if _, serialBy := t.Overlap(kmsg.Produce.Int16()); serialBy != "" {
		capability.LogTurnedOff(log, serialBy, capability.OverlappingProduce)
	}
	// Middleware sees the records of a response, so they must be in memory; see handlerFor.
	for _, name := range t.Chain(kmsg.Fetch.Int16()) {
		capability.LogTurnedOff(log, name, capability.ZeroCopyFetch)
	}
}
