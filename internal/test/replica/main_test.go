package replica

import (
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) { iggytest.Main(m) }
