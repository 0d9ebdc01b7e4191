package replica

import (
	"context"
	"os"
	"os/signal"
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) {
	// The command consume handles signals. The runtime sets that up once, which must not be in virtual time.
	_, stop := signal.NotifyContext(context.Background(), os.Interrupt)
	stop()
	iggytest.Main(m)
}
