package scripts

import (
	"os"
	"os/signal"
	"runtime"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

const serviceScript = "deploy/debian/service"

func TestReloadSignalsOnlyAGatewayThatReports(t *testing.T) {
	// Under nohup, the shell would inherit an ignored SIGHUP, which it cannot trap. It inherits no handler.
	hangups := make(chan os.Signal, 1)
	signal.Notify(hangups, syscall.SIGHUP)
	defer signal.Stop(hangups)
	c := newCheckout(t, serviceScript)
	c.fake("systemctl", `echo "$STATUS"`)
	const reload = `trap 'echo got SIGHUP' HUP; MAINPID=$$ ` + serviceScript + " reload kafka-gateway; :"
	require.Contains(t, c.run(0, "export STATUS=standby; "+reload), "got SIGHUP")
	require.NotContains(t, c.run(0, "export STATUS=; "+reload), "got SIGHUP")
}

func TestCheckRunsTheCommandLineOfTheGateway(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the script needs Linux")
	}
	c := newCheckout(t, serviceScript)
	c.fake("gateway", `case $* in "serve --help") echo --check ;; *) note "$@"; exit 3 ;; esac`)
	// In /proc, this shell has the name of the fake.
	const check = "MAINPID=$$ " + serviceScript + " check; exit $?"
	c.run(3, `bash -c 'exec -a gateway bash -c "$0"' '`+check+"'")
	require.Equal(t, []string{"-c " + check + " --check"}, c.calls())
}
