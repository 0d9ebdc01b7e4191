package gateway_test

import (
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/internal/test/processtest"
	"github.com/iggykafka/gateway/internal/test/tier"
)

// These tests check the documentation against the code.

var (
	code        = regexp.MustCompile("(?s)```.*?```|`[^`]*`") // f[int](x) is no link
	linkTarget  = regexp.MustCompile(`\]\(([^)#]*)(#[^)]*)?\)`)
	heading     = regexp.MustCompile("(?m)^#+ (.*)$")
	namedAnchor = regexp.MustCompile(`<a id="([^"]+)"></a>`)
	noAnchor    = regexp.MustCompile("[^a-z0-9 _-]")
	codeBlock   = regexp.MustCompile("(?s)```go\n(.*?)```")
	makeCommand = regexp.MustCompile("(?m)(?:`|^ {4,})make ([a-z][a-z-]*)")
)

func TestLinksLeadSomewhere(t *testing.T) {
	for _, page := range files(t, ".md") {
		checkLinks(t, page)
	}
}

func checkLinks(t *testing.T, page string) {
	for _, link := range links(t, page) {
		if _, err := os.Stat(link.page); err != nil {
			t.Errorf("%s has a broken link: %v", page, err)
		} else if link.anchor != "" && !slices.Contains(anchors(read(t, link.page)), link.anchor) {
			t.Errorf("%s has a broken link: %s has no heading #%s", page, link.page, link.anchor)
		}
	}
}

// link is the target of a link within the repository. The anchor may be empty.
type link struct{ page, anchor string }

func links(t *testing.T, page string) []link {
	var all []link
	for _, found := range linkTarget.FindAllStringSubmatch(code.ReplaceAllString(read(t, page), ""), -1) {
		target := path.Join(path.Dir(page), found[1])
		if found[1] == "" {
			target = page
		}
		if !strings.Contains(found[1], "://") {
			all = append(all, link{target, strings.TrimPrefix(found[2], "#")})
		}
	}
	return all
}

// anchors returns what a link to a part of a page may name: its headings and its <a id> elements.
func anchors(page string) []string {
	var all []string
	for _, found := range heading.FindAllStringSubmatch(namedAnchor.ReplaceAllString(page, ""), -1) {
		all = append(all, strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(found[1]), ""), " ", "-"))
	}
	for _, found := range namedAnchor.FindAllStringSubmatch(page, -1) {
		all = append(all, found[1])
	}
	return all
}

// Every Go block of these pages is an excerpt of code that is compiled and tested.
func TestGoBlocksComeFromTestedCode(t *testing.T) {
	for page, folders := range map[string][]string{
		"README.md":             {"examples"},
		"docs/plugins.md":       {"examples", "admin", "plugin", "example_test.go", "internal/test/admin", "internal/test/plugins", "coordinator/coordinatortest"},
		"docs/tasks/test.md":    {"app/gatewaytest"},
		"plugin/README.md":      {"internal/test/admin"},
		"coordinator/README.md": {"coordinator"},
	} {
		var source strings.Builder
		for _, file := range goFiles(t) {
			if slices.ContainsFunc(folders, func(folder string) bool { return within(file, folder) }) {
				source.WriteString(read(t, file))
			}
		}
		blocks := codeBlock.FindAllStringSubmatch(read(t, page), -1)
		require.NotEmpty(t, blocks, page)
		for _, block := range blocks {
			require.Truef(t, strings.Contains(source.String(), block[1]), "%s has a block that is not in %v:\n%s", page, folders, block[1])
		}
	}
}

func TestReadmeIsShort(t *testing.T) {
	require.LessOrEqual(t, len(strings.Fields(read(t, "README.md"))), 1200, "words in README.md; move details to docs")
}

// The package map covers every top-level directory and every directory of core and internal.
func TestArchitectureListsEveryPackage(t *testing.T) {
	table := section(t, "docs/architecture.md", "Packages")
	for _, pattern := range []string{"[a-z]*", "core/*", "internal/*"} {
		folders, err := filepath.Glob(pattern)
		require.NoError(t, err)
		for _, folder := range folders {
			info, err := os.Stat(folder)
			require.NoError(t, err)
			wanted := info.IsDir() && folder != "bin" && folder != "data" && folder != "core"
			if wanted && !strings.Contains(table, "["+folder+"](../"+folder+")") {
				t.Errorf("the package map in docs/architecture.md lacks %s", folder)
			}
		}
	}
}

// The examples are short, or they are no examples. What counts is the code of
// each: not its imports, comments and tests.
func TestExamplesAreShort(t *testing.T) {
	modules, err := filepath.Glob("examples/*/go.mod")
	require.NoError(t, err)
	require.Len(t, modules, 9)
	for _, module := range modules {
		sources, err := filepath.Glob(filepath.Join(filepath.Dir(module), "*.go"))
		require.NoError(t, err)
		lines := 0
		for _, source := range sources {
			if len(sources) > 1 && filepath.Base(source) == "main_test.go" {
				continue
			}
			_, code, found := strings.Cut(read(t, source), "\n)\n")
			if !found {
				continue // no imports: a page of documentation
			}
			for line := range strings.Lines(code) {
				if line = strings.TrimSpace(line); line != "" && !strings.HasPrefix(line, "//") {
					lines++
				}
			}
		}
		require.NotZero(t, lines, module)
		require.Less(t, lines, 40, module)
	}
}

func read(t *testing.T, file string) string {
	t.Helper()
	text, err := os.ReadFile(file)
	require.NoError(t, err)
	return string(text)
}

// section returns the text of a page from a second-level heading to the next one.
func section(t *testing.T, page, title string) string {
	t.Helper()
	_, rest, found := strings.Cut(read(t, page), "\n## "+title+"\n")
	require.Truef(t, found, "%s has no section %q", page, title)
	text, _, _ := strings.Cut(rest, "\n## ")
	return text
}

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

// operatorPages are those that tell what to type and what to configure.
func operatorPages(t *testing.T) []string {
	t.Helper()
	return append(manualPages(t), "CONTRIBUTING.md", "CHANGELOG.md", "coordinator/README.md", "clienttest/README.md", "bench/README.md",
		"bench/measurements.md", "clienttest/cli/README.md", "admin/console/README.md", "security/README.md",
		"core/backend/iggy/README.md", "core/backend/embedded/README.md", "core/server/README.md", "coordinator/transaction/README.md",
		"internal/common/format/README.md", "internal/feature/migrate/README.md", "internal/feature/offsetsview/README.md",
		"plugin/README.md")
}

func TestPagesNameRealMakeTargets(t *testing.T) {
	makefile := read(t, "Makefile")
	for _, page := range operatorPages(t) {
		for _, found := range makeCommand.FindAllStringSubmatch(read(t, page), -1) {
			if !strings.Contains(makefile, "\n"+found[1]+":") {
				t.Errorf("%s names the unknown make target %s", page, found[1])
			}
		}
	}
}

// go test passes if -run matches nothing.
func TestMakefileNamesRealTests(t *testing.T) {
	var source strings.Builder
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			source.WriteString(read(t, file))
		}
	}
	for _, name := range regexp.MustCompile(`\bTest[A-Z]\w*`).FindAllString(read(t, "Makefile"), -1) {
		if !strings.Contains(source.String(), "\nfunc "+name) {
			t.Errorf("the Makefile names the unknown test %s", name)
		}
	}
}

// TestPagesMatchBinary builds the binary once, and runs it with what the pages show.
func TestPagesMatchBinary(t *testing.T) {
	tier.Long(t)
	t.Parallel()
	binary := string(processtest.Build(t))

	t.Run("commands exist", func(t *testing.T) { checkCommandsExist(t, binary) })
	t.Run("management examples run", func(t *testing.T) { checkManagementExamples(t, binary) })
	t.Run("tasks print what they show", func(t *testing.T) { checkTasks(t, binary) })
	t.Run("configurations are valid", func(t *testing.T) { checkConfigurations(t, binary) })
}

// checkCommandsExist checks that the binary has help for every command that a page names.
func checkCommandsExist(t *testing.T, binary string) {
	named := map[string]string{} // a page that names it, by command
	for _, page := range operatorPages(t) {
		for _, found := range commandLine.FindAllStringSubmatch(read(t, page), -1) {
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
		out, err := exec.CommandContext(t.Context(), binary, append(words, "--help")...).CombinedOutput()
		require.NoError(t, err, "%s names the command %q: %s", page, command, out)
		// An unknown subcommand gets the help of its parent. After any other command, the word is an argument.
		if len(words) > 1 && strings.Contains(string(out), "Available Commands:") {
			require.Contains(t, string(out), "kafka-gateway "+command, "%s names the command %q", page, command)
		}
	}
}

// checkManagementExamples runs the examples of docs/cli.md in order against a gateway.
func checkManagementExamples(t *testing.T, binary string) {
	commands := indentedLines(section(t, "docs/cli.md", "Manage a cluster"))
	require.Len(t, commands, 10)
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
	for _, page := range operatorPages(t) {
		for _, block := range configBlock.FindAllStringSubmatch(read(t, page), -1) {
			shown++
			file := filepath.Join(t.TempDir(), "gateway.yaml")
			text := outdent(block[0], block[1])
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			out, err := exec.CommandContext(t.Context(), binary, "config", "--config", file).CombinedOutput()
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
