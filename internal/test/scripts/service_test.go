package scripts

import (
	"runtime"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/repository"
)

const serviceScript = "deploy/debian/service"

func TestServiceReportsOnlyForABinaryThatCannot(t *testing.T) {
	const start = "NOTIFY_SOCKET=socket " + serviceScript + " start ../bin/"
	require.Contains(t, repository.Read(t, "app/internal/systemd/notify.go"), "\nfunc NewNotifier(", "the script searches for this name")
	c := newCheckout(t, serviceScript)
	c.fake("systemd-notify", `note notify "$@"`)
	c.fake("old", `note old "$@"`)
	c.fake("new", `note new "$@" # app/internal/systemd.NewNotifier`)
	c.run(0, start+"old --flag; "+start+"new --flag; ! "+start+"missing")
	require.Equal(t, []string{"notify --ready", "old --flag", "new --flag"}, c.calls())
}

func TestFailedPollDoesNotFailTheStart(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the script needs Linux")
	}
	c := newCheckout(t, serviceScript)
	c.fake("systemctl", `note poll; [ "$(wc -l <~/calls)" = 2 ] && echo standby`)
	c.run(0, "MAINPID=$$ "+serviceScript+" await-ready kafka-gateway")
	require.Len(t, c.calls(), 2)
}
