package app

import (
	"fmt"
	"time"

	"github.com/iggykafka/gateway/internal/storage/archive"
	"github.com/iggykafka/gateway/internal/storage/leaderepoch"
)

// warnOfFutureEpoch warns if the restored store may serve a lower leader epoch than its clients have seen.
func (p program) warnOfFutureEpoch(restored archive.Manifest) {
	if err := leaderepoch.CheckClock(restored.LeaderEpoch, time.Now()); err != nil {
		fmt.Fprintf(p.err, "kafka-gateway: warning: %v\n", err)
	}
}
