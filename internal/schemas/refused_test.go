package schemas

import (
	"net"
	"net/url"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestRefusedConnectionNamesTheRegistrysKey(t *testing.T) {
	t.Parallel()
	dialFailure := func(cause error) string {
		return explain(&url.Error{Op: "Get", Err: &net.OpError{Op: "dial", Err: cause}}).Error()
	}
	require.Contains(t, dialFailure(syscall.ECONNREFUSED), "registry.listen")
	require.NotContains(t, dialFailure(syscall.EHOSTUNREACH), "registry.listen")
}
