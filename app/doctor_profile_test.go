package app

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/porttest"
)

// The current profile may be for another cluster than the configured gateway.
func TestDoctorUsesProfiles(t *testing.T) {
	t.Parallel()
	environ, saved, other := []string{"HOME=" + t.TempDir()}, porttest.Address(t), porttest.Address(t)
	run := func(line string) outcome { return executeWith(environ, strings.Fields(line)...) }
	require.Equal(t, exitOK, run("profiles create prod -b "+saved).code)
	require.Equal(t, exitOK, run("profiles use prod").code)
	configured := " --admin.listen= --listen " + other
	for line, used := range map[string]bool{
		"doctor":                             true,
		"doctor --profile prod" + configured: true,
		"doctor -b " + other:                 false,
		"doctor" + configured:                false,
	} {
		got := run(line)
		require.Equal(t, used, strings.Contains(got.out, saved), "%s: %s", line, got.out)
		require.Equal(t, used, strings.Contains(got.err, "using profile prod"), line)
	}
}

func TestDoctorUsesTheBootstrapVariable(t *testing.T) {
	t.Parallel()
	named, other := porttest.Address(t), porttest.Address(t)
	environ := []string{"HOME=" + t.TempDir(), "KAFKA_GATEWAY_BOOTSTRAP=" + named}
	require.Contains(t, executeWith(environ, "doctor").out, named)
	require.NotContains(t, executeWith(environ, "doctor", "-b", other).out, named)

	configured := executeWith(environ, "doctor", "--admin.listen=", "--listen", other)
	require.NotContains(t, configured.out, named)
	require.Contains(t, configured.err, "checking the configured gateway")
}

func TestDoctorSaysWhenItJudgesTheDefaults(t *testing.T) {
	t.Parallel()
	const note = "its advice is about the defaults"
	environ, address := []string{"HOME=" + t.TempDir()}, porttest.Address(t)
	var out strings.Builder
	defaults := loaded{Config: DefaultConfig()}
	defaults.Server.Listen, defaults.Admin.Listen = address, "" // the default ports may be another program's
	err := program{out: &out, err: &out}.examine(t.Context(), defaults, defaults.setup(nil), false, false)
	require.ErrorIs(t, err, errReported, "no gateway runs")
	require.Contains(t, out.String(), note)
	require.NotContains(t, executeWith(environ, "doctor", "--admin.listen=", "--listen", address).out, note)
	require.NotContains(t, executeWith(environ, "doctor", "-b", address).out, note)
}
