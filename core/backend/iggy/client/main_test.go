package client

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) {
	quiet()
	iggytest.SetDefaultVersion(iggytest.V08) // the only protocol of this client
	goleak.VerifyTestMain(m)
}
