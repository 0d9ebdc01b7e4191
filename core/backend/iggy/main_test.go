package iggy

import (
	"flag"
	"runtime"
	"strconv"
	"testing"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

func TestMain(m *testing.M) {
	// Many tests mostly wait for a timeout or a server, so one test for each core would leave the cores idle. The flag
	// on the command line overrides this.
	if err := flag.Set("test.parallel", strconv.Itoa(runtime.GOMAXPROCS(0)+4)); err != nil {
		panic(err)
	}
	iggytest.Main(m)
}
