package deletesharegroupoffsets

import (
	"testing"

	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/core/handler"
	"github.com/iggykafka/gateway/core/handlertest"
	"github.com/iggykafka/gateway/internal/groups/share/sharetest"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func open(e sharetest.Env) handler.Handler { return newHandler(e.Offsets) }

func TestConform(t *testing.T) { handlertest.Conform(t, open(sharetest.Env{})) }
func TestReadme(t *testing.T)  { handlertest.Readme(t, open(sharetest.Env{}), "README.md") }
func Fuzz(f *testing.F)        { handlertest.Fuzz(f, open(sharetest.Env{})) }

func TestScenarios(t *testing.T) {
	handlertest.Scenarios(t, "testdata", func(t *testing.T) handlertest.Env {
		e := sharetest.Open(t)
		return e.Scenario(open(e))
	})
}
