package gateway_test

import (
	"bufio"
	"bytes"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/iggykafka/gateway/app/cli"
	"github.com/iggykafka/gateway/app/gatewaytest"
	"github.com/iggykafka/gateway/core/backend/iggy/iggytest"
)

// The pages of the repository are promises. What can be checked of them is.

var (
	code        = regexp.MustCompile("(?s)```.*?```|`[^`]*`") // f[int](x) is no link
	linkTarget  = regexp.MustCompile(`\]\(([^)#]*)(#[^)]*)?\)`)
	heading     = regexp.MustCompile("(?m)^#+ (.*)$")
	noAnchor    = regexp.MustCompile("[^a-z0-9 _-]")
	codeBlock   = regexp.MustCompile("(?s)```go\n(.*?)```")
	makeCommand = regexp.MustCompile("(?m)(?:`|^    )make ([a-z]+)")
)

func TestLinksLeadSomewhere(t *testing.T) {
	for _, page := range files(t, ".md") {
		for _, link := range linkTarget.FindAllStringSubmatch(code.ReplaceAllString(read(t, page), ""), -1) {
			target := link[1]
			if strings.Contains(target, "://") {
				continue
			}
			if target = path.Join(path.Dir(page), target); link[1] == "" {
				target = page
			}
			_, err := os.Stat(target)
			require.NoErrorf(t, err, "%s links to %s", page, target)
			if anchor, found := strings.CutPrefix(link[2], "#"); found {
				require.Containsf(t, anchors(read(t, target)), anchor, "%s links to %s", page, target)
			}
		}
	}
}

// anchors returns what a link to a part of a page may name.
func anchors(page string) []string {
	var all []string
	for _, found := range heading.FindAllStringSubmatch(page, -1) {
		all = append(all, strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(found[1]), ""), " ", "-"))
	}
	return all
}

// Every block of Go code in these pages is code of programs and tests that the
// tests compile and run.
func TestCodeOfPagesIsRealCode(t *testing.T) {
	for page, folder := range map[string]string{
		"README.md": "examples", "docs/operations.md": "admin", "coordinator/README.md": "coordinator",
	} {
		var real strings.Builder
		for _, file := range goFiles(t) {
			if within(file, folder) {
				real.WriteString(read(t, file))
			}
		}
		blocks := codeBlock.FindAllStringSubmatch(read(t, page), -1)
		require.NotEmpty(t, blocks, page)
		for _, block := range blocks {
			require.Contains(t, real.String(), block[1], page)
		}
	}
}

// The map of the rooms shows every room.
func TestReadmeShowsEveryRoom(t *testing.T) {
	readme := read(t, "README.md")
	for _, rooms := range []string{"[a-z]*", "core/*"} {
		folders, err := filepath.Glob(rooms)
		require.NoError(t, err)
		for _, folder := range folders {
			info, err := os.Stat(folder)
			require.NoError(t, err)
			room := info.IsDir() && folder != "bin" && folder != "data" && folder != "core"
			if room && !strings.Contains(readme, "["+folder+"]("+folder+")") {
				t.Errorf("the README does not show %s", folder)
			}
		}
	}
}

// The examples are short, or they are no examples. What counts is the code of
// each: not its imports, comments and tests.
func TestExamplesAreShort(t *testing.T) {
	modules, err := filepath.Glob("examples/*/go.mod")
	require.NoError(t, err)
	require.Len(t, modules, 5)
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

// The gateway that the README starts against an Iggy server stores a record there.
func TestReadmeWithIggy(t *testing.T) {
	_, section, found := strings.Cut(read(t, "README.md"), "## With a real Iggy server\n")
	require.True(t, found)
	var commands []string
	for line := range strings.Lines(section) {
		if command, isCommand := strings.CutPrefix(line, "    "); isCommand {
			commands = append(commands, strings.TrimSpace(command))
		} else if len(commands) > 0 {
			break
		}
	}
	require.Len(t, commands, 3)
	iggy := iggytest.Real(t, iggytest.NoFsync())
	const own, free = "127.0.0.1:9092", "127.0.0.1:0"
	start := strings.Fields(strings.ReplaceAll(commands[0], "127.0.0.1:8090", iggy.Address()))
	gateway := exec.Command(start[0], append(start[1:], "--listen", free, "--admin.listen=", "--iggy.password", iggytest.Password)...)
	var log bytes.Buffer
	gateway.Stderr = &log
	gateway.SysProcAttr = &syscall.SysProcAttr{Setpgid: true} // "go run" is the parent of the gateway
	out, err := gateway.StdoutPipe()
	require.NoError(t, err)
	require.NoError(t, gateway.Start())
	defer func() {
		require.NoError(t, syscall.Kill(-gateway.Process.Pid, syscall.SIGTERM))
		_ = gateway.Wait()
	}()
	line, err := bufio.NewReader(out).ReadString('\n')
	require.NoError(t, err, &log)
	addr := strings.TrimSpace(line[strings.LastIndex(line, " ")+1:])
	if _, err := exec.LookPath("kcat"); err != nil {
		t.Skip("this machine has no kcat")
	}
	var got []byte
	for _, command := range commands[1:] {
		got, err = exec.CommandContext(t.Context(), "sh", "-c", strings.ReplaceAll(command, own, addr)).Output()
		require.NoError(t, err, command)
	}
	require.Equal(t, "hello\n", string(got))
}

var (
	commandLine = regexp.MustCompile("(?m)(?:`|^    )kafka-gateway (-*[a-z]+)(?: ([a-z]+))?")
	// configBlock is an indented or fenced block that begins with a section.
	configBlock = regexp.MustCompile(`(?m)^( *)(?:storage|iggy|groups|admin|metrics|tracing|telemetry|listeners|tls|sasl|authorization|quotas|audit):\n(?:(?:[ ]+[^\n]*|)\n)+`)
)

// operatorPages are those that tell what to type and what to configure.
func operatorPages(t *testing.T) []string {
	t.Helper()
	pages, err := filepath.Glob("docs/*.md")
	require.NoError(t, err)
	return append(pages, "README.md", "CONTRIBUTING.md", "CHANGELOG.md", "coordinator/README.md", "clienttest/README.md", "bench/README.md")
}

func TestPagesNameRealCommands(t *testing.T) {
	makefile, program := read(t, "Makefile"), read(t, "app/text.go")
	for _, page := range operatorPages(t) {
		text := read(t, page)
		for _, found := range makeCommand.FindAllStringSubmatch(text, -1) {
			require.Containsf(t, makefile, "\n"+found[1]+":", "%s says %q", page, found[0])
		}
		for _, found := range commandLine.FindAllStringSubmatch(text, -1) {
			command := found[1]
			if strings.HasPrefix(command, "-") || found[0] == "    kafka-gateway is ready" {
				continue // a key of the configuration; what the program says
			}
			require.Truef(t, strings.Contains(program, "\n  kafka-gateway "+command), "%s says %q", page, found[0])
			if found[2] != "" && (command == "topics" || command == "groups") {
				var out bytes.Buffer
				require.NoError(t, cli.Run(t.Context(), []string{command, found[2], "--help"}, nil, &out, &out))
				require.Containsf(t, out.String(), "\n  kafka-gateway "+command+" "+found[2], "%s says %q", page, found[0])
			}
		}
	}
}

// program builds the program and returns its path.
func program(t *testing.T) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "kafka-gateway")
	out, err := exec.Command("go", "build", "-o", path, "./app/kafka-gateway").CombinedOutput()
	require.NoError(t, err, "%s", out)
	return path
}

// The commands of the README that manage a cluster do so, one after the other.
func TestReadmeManages(t *testing.T) {
	t.Parallel()
	_, section, found := strings.Cut(read(t, "README.md"), "## Manage it\n")
	require.True(t, found)
	addr := gatewaytest.Start(t)
	path, commands := program(t), 0
	for line := range strings.Lines(section) {
		command, isCommand := strings.CutPrefix(line, "    kafka-gateway ")
		if !isCommand {
			if commands > 0 {
				break
			}
			continue
		}
		command = strings.ReplaceAll(command, "127.0.0.1:9092", addr)
		run := exec.CommandContext(t.Context(), path, strings.Fields(command)...)
		run.Env = append(os.Environ(), cli.BootstrapVar+"="+addr)
		out, err := run.CombinedOutput()
		require.NoError(t, err, "%s: %s", command, out)
		if commands++; commands == 1 {
			billed(t, addr)
		}
	}
	require.Equal(t, 9, commands)
}

// billed leaves what the stopped group of the README has committed.
func billed(t *testing.T, addr string) {
	t.Helper()
	client, err := kgo.NewClient(kgo.SeedBrokers(addr))
	require.NoError(t, err)
	defer client.Close()
	committed := kadm.Offsets{}
	committed.AddOffset("orders", 0, 0, -1)
	answers, err := kadm.NewClient(client).CommitOffsets(t.Context(), "billing", committed)
	require.NoError(t, err)
	require.NoError(t, answers.Error())
}

// What the pages show of a configuration is one that the program takes.
func TestPagesShowRealConfigurations(t *testing.T) {
	t.Parallel()
	path, shown := program(t), 0
	for _, page := range operatorPages(t) {
		for _, block := range configBlock.FindAllStringSubmatch(read(t, page), -1) {
			shown++
			file := filepath.Join(t.TempDir(), "gateway.yaml")
			text := strings.ReplaceAll("\n"+block[0], "\n"+block[1], "\n")
			require.NoError(t, os.WriteFile(file, []byte(text), 0o600))
			out, err := exec.Command(path, "config", "--config", file).CombinedOutput()
			require.NoError(t, err, "%s: %s: %s", page, text, out)
		}
	}
	require.NotZero(t, shown)
}
