package pages_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"go.uber.org/goleak"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/pagetest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/repository"
	"github.com/iggykafka/gateway/internal/test/tier"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

// indentedLines returns the lines of the indented code blocks of a text.
func indentedLines(text string) []string {
	var lines []string
	for line := range strings.Lines(text) {
		if command, indented := strings.CutPrefix(line, "    "); indented {
			lines = append(lines, strings.TrimSpace(command))
		}
	}
	return lines
}

var (
	commandLine = regexp.MustCompile("(?m)(?:`|^ *\\$ |^ {4,}|\\| )kafka-gateway (-*[a-z]+)(?: ([a-z][a-z-]*))?")
	// configBlock is an indented or fenced block that begins with a section. It includes the section after
	// that of the registry, on which plugins depend.
	configBlock = regexp.MustCompile(`(?m)^( *)(?:registry:\n(?: +[^\n]*\n)+)?(?:registry|storage|iggy|groups|admin|metrics|tracing|telemetry|listeners|tls|sasl|authorization|quotas|audit|plugins|startup_topics):\n(?:(?:[ ]+[^\n]*|)\n)+`)
)

// TestPagesMatchBinary builds the binary once, and runs it with what the pages show.
func TestPagesMatchBinary(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	binary := string(processtest.Build(t))

	t.Run("commands exist", func(t *testing.T) { checkCommandsExist(t, binary) })
	t.Run("management examples run", func(t *testing.T) { checkManagementExamples(t, binary) })
	t.Run("tasks print what they show", func(t *testing.T) { checkTasks(t, binary) })
	t.Run("recipes keep the records", func(t *testing.T) { checkRecipes(t, binary) })
	t.Run("backups restore", func(t *testing.T) { checkBackups(t, binary) })
	t.Run("configurations are valid", func(t *testing.T) { checkConfigurations(t, binary) })
}

// checkCommandsExist checks that the binary has help for every command that a page names.
func checkCommandsExist(t *testing.T, binary string) {
	named := map[string]string{} // a page that names it, by command
	for _, page := range repository.OperatorPages(t) {
		for _, found := range commandLine.FindAllStringSubmatch(repository.Read(t, page), -1) {
			command, subcommand := found[1], found[2]
			if strings.HasPrefix(command, "-") || command+" "+subcommand == "is ready" {
				continue // a flag, or the ready line
			}
			if subcommand != "" && slices.Contains(cli.Commands(), command) {
				command += " " + subcommand
			}
			named[command] = page
		}
	}
	require.NotEmpty(t, named)
	for command, page := range named {
		words := strings.Fields(command)
		out, err := processtest.Program(binary).Command(t, append(words, "--help")...).CombinedOutput()
		require.NoError(t, err, "%s names the command %q: %s", page, command, out)
		// An unknown subcommand gets the help of its parent. After any other command, the word is an argument.
		if len(words) > 1 && strings.Contains(string(out), "Available Commands:") {
			require.Contains(t, string(out), "kafka-gateway "+command, "%s names the command %q", page, command)
		}
	}
}

// checkManagementExamples runs the examples of docs/cli.md in order against a gateway.
func checkManagementExamples(t *testing.T, binary string) {
	commands := indentedLines(pagetest.Read(t, repository.Path("docs/cli.md")).Section(t, "Manage a cluster"))
	require.Len(t, commands, 11)
	addr := gatewaytest.Start(t)
	for _, command := range commands {
		args := strings.Fields(strings.ReplaceAll(command, "127.0.0.1:9092", addr))[1:]
		run := exec.CommandContext(t.Context(), binary, args...)
		run.Env = append(processtest.Environ(t), cli.BootstrapVar+"="+addr)
		out, err := run.CombinedOutput()
		require.NoError(t, err, "%s: %s", command, out)
	}
}

// checkConfigurations checks that the binary accepts every configuration that a page shows.
func checkConfigurations(t *testing.T, binary string) {
	shown := 0
	for _, page := range repository.OperatorPages(t) {
		for _, block := range configBlock.FindAllStringSubmatch(repository.Read(t, page), -1) {
			shown++
			file := filepath.Join(t.TempDir(), "gateway.yaml")
			text := outdent(block[0], block[1])
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			out, err := processtest.Program(binary).Command(t, "config", "--config", file).CombinedOutput()
			require.NoError(t, err, "%s: %s: %s", page, text, out)
		}
	}
	require.NotZero(t, shown)
}

// outdent returns a block without its indentation. In a numbered step, the text after the block is
// indented too, so the block ends at a fence or at a line that is indented less.
func outdent(block, indentation string) string {
	var text strings.Builder
	for line := range strings.Lines(block) {
		rest, inBlock := strings.CutPrefix(line, indentation)
		if strings.HasPrefix(rest, "```") || !inBlock && line != "\n" {
			break
		}
		text.WriteString(rest)
	}
	return text.String()
}
