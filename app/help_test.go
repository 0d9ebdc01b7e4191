package app

import (
	"io"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/internal/command"
	"github.com/iggykafka/gateway/internal/test/porttest"
)

func TestHelpFitsATerminalsWidth(t *testing.T) {
	t.Parallel()
	got := execute("--help")
	require.Equal(t, outcome{exitOK, got.out, ""}, got)
	require.Equal(t, got, execute("help"))
	require.Equal(t, got, execute("help", "--node_id", "7"))
	for line := range strings.Lines(got.out) {
		require.LessOrEqual(t, len(line), 81, line)
	}
}

func TestHelpKeysNamesEveryKey(t *testing.T) {
	t.Parallel()
	got := execute("help", "keys")
	require.Equal(t, exitOK, got.code, got.err)
	for _, k := range defaults().keyTree().Reference() {
		require.Contains(t, got.out, "\n  --"+k.Name, k.Name)
	}
}

// "help COMMAND", "--help COMMAND" and "COMMAND --help" show the same page, without the keys.
func TestHelpOfEveryCommand(t *testing.T) {
	t.Parallel()
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, c := range parent.Commands() {
			if !c.IsAvailableCommand() || c.Name() == "completion" {
				continue
			}
			words := strings.Fields(command.Name(c))
			want := execute(slices.Concat(words, []string{"--help"})...)
			require.Equal(t, outcome{exitOK, want.out, ""}, want, words)
			require.Contains(t, want.out, "\nUsage:\n  "+c.CommandPath())
			require.NotContains(t, want.out, "--max_frame_size")
			for line := range strings.Lines(want.out) {
				assert.LessOrEqual(t, len(line), 91, "%s: %s", words, line)
			}
			for _, front := range []string{"help", "--help"} {
				require.Equal(t, want, execute(slices.Concat([]string{front}, words)...), words)
			}
			visit(c)
		}
	}
	visit(program{}.commands(t.Context()))
	for _, line := range []string{"help launch", "launch --help", "--help launch"} {
		require.Equal(t, execute("launch"), execute(strings.Fields(line)...), line)
	}
}

// Every command has an example of itself, whose flags and arguments it accepts.
func TestEveryCommandHasAnExample(t *testing.T) {
	t.Parallel()
	var visit func(*cobra.Command)
	visit = func(parent *cobra.Command) {
		for _, c := range parent.Commands() {
			switch {
			case !c.IsAvailableCommand() || c.Name() == "completion": // its help explains the installation
			case c.HasSubCommands():
				visit(c)
			default:
				examples := regexp.MustCompile(regexp.QuoteMeta(c.CommandPath())+`\b[^|<>\n]*`).FindAllString(strings.ReplaceAll(c.Example, "\\\n", ""), -1)
				assert.NotEmpty(t, examples, "examples of %s", c.CommandPath())
				for _, example := range examples {
					assert.NoError(t, parseOnly(t, example), example)
				}
			}
		}
	}
	visit(program{}.commands(t.Context()))
}

// parseOnly checks a command line as a run would, but does not run the command.
func parseOnly(t *testing.T, line string) error {
	var words []string
	for _, word := range regexp.MustCompile(`'[^']*'|"[^"]*"|\S+`).FindAllString(line, -1)[1:] {
		words = append(words, strings.Trim(word, `'"`))
	}
	root := program{out: io.Discard, err: io.Discard}.commands(t.Context())
	c, _, err := root.Find(words)
	require.NoError(t, err)
	c.RunE = func(*cobra.Command, []string) error { return nil }
	return command.Execute(t.Context(), root, words).Err
}

func TestCustomBinaryUsesItsOwnName(t *testing.T) {
	t.Parallel()
	p := program{name: command.Program("/opt/bin/shopgate.exe")}
	lines := []string{"--help", "launch", "completion bash", "completion zsh", "completion fish", "completion powershell", "completion bash --help"}
	for _, family := range p.commands(t.Context()).Commands() {
		for _, c := range append(slices.Clip(family.Commands()), family) {
			if c.IsAvailableCommand() {
				lines = append(lines, command.Name(c)+" --help")
			}
		}
	}
	for _, line := range lines {
		var out strings.Builder
		p.args, p.out, p.err = strings.Fields(line), &out, &out
		p.run(t.Context())
		require.Contains(t, out.String(), "shopgate ", line)
		require.NotContains(t, out.String(), "kafka-gateway ", line)
	}
	for _, path := range []string{"", "/bin/my gateway", "$(x)"} {
		require.Equal(t, "kafka-gateway", command.Program(path))
	}
}

func TestDoctorPointsAtItsHelp(t *testing.T) {
	t.Parallel()
	got := execute("doctor", "--bootstrap-server", "127.0.0.1:1", "--user", "alice")
	require.Equal(t, exitUsage, got.code)
	require.Contains(t, got.err, "--password-file, or --token-file; see kafka-gateway doctor --help\n")
}

func TestDoctorSaysThatItSkipsTheConfiguration(t *testing.T) {
	t.Parallel()
	file := filepath.Join(t.TempDir(), "gateway.yaml")
	require.NoError(t, os.WriteFile(file, []byte("node_id: 2\n"), 0o600))
	got := execute("doctor", "--bootstrap", porttest.Address(t), "--config", file)
	require.Contains(t, got.err, "Leave it out to check "+file)
}

func TestCompletion(t *testing.T) {
	t.Parallel()
	for _, shell := range []string{"bash", "zsh", "fish", "powershell"} {
		require.Contains(t, execute("completion", shell).out, cobra.ShellCompRequestCmd, shell)
	}
	for line, want := range map[string]string{
		"top": "topics", "topics tr": "trim", "--storage.di": "--storage.dir", "consume orders --read": "--read-committed", "help k": "keys",
	} {
		require.Contains(t, "\n"+execute(strings.Fields("__completeNoDesc "+line)...).out, "\n"+want+"\n", line)
	}
}
