package app

import (
	"bytes"
	"os"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/standintest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest/wiretest"
)

func TestDoctorSelfTest(t *testing.T) {
	t.Parallel()
	server := iggytest.StandIn(t, iggytest.At(iggytest.V09))
	args := []string{"doctor", "--self-test", "--storage.backend=iggy", "--iggy.address=" + server.Address(), "--iggy.connect_timeout=1m", "--iggy.request_timeout=1m"}
	environ := []string{"KAFKA_GATEWAY_IGGY__PASSWORD=" + iggytest.Password}

	got := executeWith(environ, args...)
	require.Zero(t, got.code, got.out+got.err)
	require.Regexp(t, `(?m)^OK +polls +a poll starts`, got.out)

	fault := server.Inject(standintest.Fault{Code: wiretest.PollMessages, Topic: "polls", Kind: standintest.FailedDiskRead, Times: -1})
	got = executeWith(environ, args...)
	require.Equal(t, exitFailed, got.code)
	require.Regexp(t, `(?m)^FAIL +polls +expected: a poll starts.*; found: .*cannot be read by the Iggy server`, got.out)
	fault.Release()

	// Ctrl-C, while the server holds a poll.
	held := server.Inject(standintest.Fault{Code: wiretest.PollMessages, Topic: "polls", Kind: standintest.SilentBefore, Nth: 3})
	defer held.Release()
	var out bytes.Buffer
	signals, code := make(chan os.Signal), make(chan int)
	go func() {
		code <- program{args: args, environ: environ, out: &out, err: &out, signals: signals}.run(t.Context())
	}()
	<-held.Struck()
	signals <- os.Interrupt
	require.Equal(t, exitFailed, <-code)
	require.Regexp(t, `(?m)^OK +cleanup .*\nFAIL +self-test +interrupted`, out.String())
}

func TestDoctorSelfTestNeedsIggy(t *testing.T) {
	t.Parallel()
	require.Contains(t, execute("doctor", "--self-test").err, "--storage.backend iggy")
	require.Contains(t, execute("doctor", "--self-test", "--bootstrap=127.0.0.1:1").err, "bootstrap")
}
