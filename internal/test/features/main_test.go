package features

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) {
	// Sarama's metrics library never stops its ticker.
	iggytest.Main(m, goleak.IgnoreAnyFunction("github.com/rcrowley/go-metrics.(*meterArbiter).tick"))
}
