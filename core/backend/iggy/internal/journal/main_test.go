package journal

import (
	"io"
	"log"
	"testing"

	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) {
	log.SetOutput(io.Discard)                // the SDK's lines
	iggytest.SetDefaultVersion(iggytest.V08) // these tests use its driver
	goleak.VerifyTestMain(m)
}
