package app

import (
	"bytes"
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"go.uber.org/fx"
	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// outcome is the output and the exit code of a run of the program.
type outcome struct {
	code     int
	out, err string
}

// execute runs the program without modules, for commands that need none.
func execute(args ...string) outcome { return executeWith(nil, args...) }

func executeWith(environ []string, args ...string) outcome {
	var out, errs bytes.Buffer
	code := program{args: args, environ: environ, out: &out, err: &errs}.run(context.Background())
	return outcome{code, out.String(), errs.String()}
}

func TestWrongCommandLines(t *testing.T) {
	t.Parallel()
	for line, want := range map[string]string{
		"launch":                   `unknown command "launch"; see kafka-gateway`,
		"consum":                   `unknown command "consum" (did you mean consume?); see kafka-gateway`,
		"apis 15":                  `apis takes no "15"; see kafka-gateway apis`,
		"offsets":                  "offsets needs a command: export, import, list; see kafka-gateway offsets",
		"group seek billing":       `unknown command "seek" of groups (did you mean groups reset?); it has alter, configs, delete, describe, drop, failed, forget, list, reset, retry; see kafka-gateway groups`,
		"topic produce orders":     `unknown command "produce" of topics (did you mean produce?); it has accept-loss, alter, create, delete, describe, list, move, trim; see kafka-gateway topics`,
		"storage fix":              `unknown command "fix" of storage; it has backup, init, repair, restore, verify; see kafka-gateway storage`,
		"storage verify --execute": "unknown flag: --execute; see kafka-gateway storage verify",
		"offsets import a b":       `offsets import takes no "b"; see kafka-gateway offsets import`,
		"--node_id=7 topics list":  "unknown flag: --node_id; see kafka-gateway topics list",
		"--json":                   "--json: the flag belongs to another command; see kafka-gateway",
		"--storage.dri=x":          "unknown flag: --storage.dri; see kafka-gateway",
		"--storage.sync false":     `unexpected argument "false"; write the value of a boolean flag as --flag=false; see kafka-gateway`,
		"-x":                       "unknown shorthand flag: 'x' in -x; see kafka-gateway",
		"--listen":                 "flag needs an argument: --listen; see kafka-gateway",
	} {
		assert.Equal(t, outcome{exitUsage, "", "kafka-gateway: " + want + " --help\n"}, execute(strings.Fields(line)...))
	}
}

func TestFlagsMayComeBeforeTheCommand(t *testing.T) {
	t.Parallel()
	for before, after := range map[string]string{
		"--example config":                                       "config --example",
		"--storage.sync --node_id 3 config":                      "config --storage.sync --node_id 3",
		"--execute --storage.backend memory storage repair":      "storage repair --execute --storage.backend memory",
		"storage --storage.sync --storage.backend memory verify": "storage verify --storage.backend memory",
		"offsets --storage.dir /nonexistent export":              "offsets export --storage.dir /nonexistent",
	} {
		want := execute(strings.Fields(after)...)
		require.NotEqual(t, exitUsage, want.code, want.err)
		require.Equal(t, want, execute(strings.Fields(before)...))
	}
}

func TestVersion(t *testing.T) {
	t.Parallel()
	got := execute("version")
	require.Equal(t, exitOK, got.code)
	require.Regexp(t, `^kafka-gateway \S+\ngo1`, got.out)
	require.Equal(t, got, execute("--version"))
}

func TestConfigShowsValuesAndOrigins(t *testing.T) {
	t.Parallel()
	path := write(t, "fetch: {max_wait: 1m}\nlog: {level: warn}")
	got := executeWith([]string{"KAFKA_GATEWAY_NODE_ID=7", "KAFKA_GATEWAY_CONFIG=" + path},
		"config", "--log.level=error", "--topics.delete_enable=false", "--storage.sync")
	require.Equal(t, exitOK, got.code, got.err)
	var rows [][]string
	for line := range strings.Lines(got.out) {
		rows = append(rows, strings.Fields(line))
	}
	require.Equal(t, []string{"KEY", "VALUE", "FROM"}, rows[0])
	require.Contains(t, rows, []string{"node_id", "7", "env", "KAFKA_GATEWAY_NODE_ID"})
	require.Contains(t, rows, []string{"fetch.max_wait", "1m", "file", path})
	require.Contains(t, rows, []string{"log.level", "error", "flag", "--log.level"})
	require.Contains(t, rows, []string{"topics.delete_enable", "false", "flag", "--topics.delete_enable"})
	require.Contains(t, rows, []string{"storage.sync", "true", "flag", "--storage.sync"})
	require.Contains(t, rows, []string{"advertise", `""`, "default"})
	require.Contains(t, rows, []string{"max_frame_size", "100MiB", "default"})
}

func TestFaultsOfTheConfigurationAreOneLineEach(t *testing.T) {
	t.Parallel()
	got := execute("--node_id=x", "--log.level=loud")
	require.Equal(t, outcome{exitFailed, "", `kafka-gateway: node_id: "x" is not an integer (flag --node_id)
kafka-gateway: log.level: "loud" is not one of debug, info, warn, error (flag --log.level)
`}, got)
}

func TestAskingTwiceToStopDoesNotBlock(t *testing.T) {
	t.Parallel()
	failed := make(chan struct{}, 1)
	s := shutdowner{failed}
	require.NoError(t, s.Shutdown(fx.ExitCode(3)))
	require.NoError(t, s.Shutdown()) // the second must not block
	require.Len(t, failed, 1)
}

// Untrusted text in an error is escaped before it reaches the terminal.
func TestComplaintsArePlain(t *testing.T) {
	t.Parallel()
	var errs bytes.Buffer
	program{err: &errs}.printError(errors.New("group \x1b[2Jg\u009b1m\u202e:\tno\n\twhy"))
	require.Equal(t, "kafka-gateway: group \\x1b[2Jg\\u009b1m\\u202e: no\nkafka-gateway: why\n", errs.String())
}
