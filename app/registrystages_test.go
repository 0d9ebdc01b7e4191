package app

import (
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/ssltest"
)

func TestRegistryThatIsStricterThanAListenerIsReported(t *testing.T) {
	t.Parallel()
	const (
		registry = "registry.listen=127.0.0.1:0 "
		old      = "listeners.old.listen=127.0.0.1:0 listeners.old.protocol=PLAINTEXT "
		secure   = "protocol=SASL_SSL tls.certificate=tls.crt "
	)
	for settings, demands := range map[string]string{
		registry + old + secure:                                 "HTTPS and a password or a token",
		registry + old + "protocol=SASL_PLAINTEXT":              "a password or a token",
		registry + old + "protocol=SSL tls.certificate=tls.crt": "HTTPS",
		registry + "registry.certificate=registry.crt":          "",
		registry + secure:                                       "",
		registry + old:                                          "",
		old + secure:                                            "",
	} {
		l, _ := loadSettings(t, settings)
		if demands == "" {
			require.Empty(t, l.registryWarnings(), settings)
			continue
		}
		require.Contains(t, l.registryWarnings()[0].Text, "requires "+demands+" of all", settings)
	}
}

func TestCheckWarnsAboutTheRegistry(t *testing.T) {
	t.Parallel()
	files := ssltest.NewAuthority(t).Issue(t, ssltest.Server()).Write(t, t.TempDir())
	got := site{t: t, dir: t.TempDir()}.run("", "--protocol=SSL", "--tls.certificate", files.Certificate, "--tls.key", files.Key,
		"--listeners.old.listen=127.0.0.1:0", "--registry.listen=127.0.0.1:0", "--check")
	require.Equal(t, exitOK, got.code, got.err)
	require.Contains(t, got.err, "warning: the schema registry requires HTTPS")
}
