package terminal

import (
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		run := func(begin func(*strings.Builder) *Progress, work time.Duration) string {
			var screen strings.Builder
			p := begin(&screen)
			p.Records.Add(1234)
			time.Sleep(work)
			fmt.Fprintln(p.Above(&screen), "log line")
			p.Stop()
			p.Stop()
			return screen.String()
		}
		onTerminal := func(w *strings.Builder) *Progress { return start(w, "producing") }
		require.Equal(t, eraseLine+"/ producing, records: 1,234 (1s)"+eraseLine+"log line\n", run(onTerminal, quietPeriod+time.Millisecond))
		require.Equal(t, "log line\n", run(onTerminal, quietPeriod-time.Millisecond))
		require.Equal(t, "log line\n", run(func(w *strings.Builder) *Progress { return StartProgress(w, "producing") }, time.Hour))
	})
}
