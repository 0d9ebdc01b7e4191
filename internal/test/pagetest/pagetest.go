// Package pagetest runs what the pages of the manual show, and compares the output with the page's.
package pagetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// defaultAddress is the gateway's address in the manual.
const defaultAddress = "127.0.0.1:9092"

// Page is the text of a page.
type Page string

// Read returns the page in a file.
func Read(t testing.TB, file string) Page {
	t.Helper()
	text, err := os.ReadFile(file) // #nosec G304 -- a page of the manual
	require.NoError(t, err)
	return Page(text)
}

// Section returns the text from a second-level heading to the next one.
func (p Page) Section(t testing.TB, title string) string {
	t.Helper()
	_, rest, found := strings.Cut(string(p), "\n## "+title+"\n")
	require.Truef(t, found, "the page has no section %q", title)
	text, _, _ := strings.Cut(rest, "\n## ")
	return text
}

// At returns the page as it would read for a gateway at addr.
func (p Page) At(addr string) Page {
	return Page(strings.ReplaceAll(string(p), defaultAddress, addr))
}

// Save writes the fenced block that follows the words "as `name`" to dir, and returns the file's path.
func (p Page) Save(t testing.TB, dir, name string) string {
	t.Helper()
	block := regexp.MustCompile("(?s)as `" + regexp.QuoteMeta(name) + "`.*?\n( *)```[a-z]+(\n.*?\n) *```").FindStringSubmatch(string(p))
	require.NotNil(t, block, "the page shows no file %s", name)
	file := filepath.Join(dir, name)
	require.NoError(t, os.WriteFile(file, []byte(strings.ReplaceAll(block[2], "\n"+block[1], "\n")[1:]), 0o600))
	return file
}

var (
	fenced   = regexp.MustCompile("(?s)```.*?```")
	indented = regexp.MustCompile(`(?m)^ {4,}\S.*\n(?:\n* {4,}\S.*\n)*`)
	blanks   = regexp.MustCompile(`\s+`)
)

// Blocks returns the page's indented code blocks.
func (p Page) Blocks() []string {
	return indented.FindAllString(fenced.ReplaceAllString(string(p), ""), -1)
}

// Block returns the first indented code block that contains a text.
func (p Page) Block(t testing.TB, text string) string {
	t.Helper()
	for _, block := range p.Blocks() {
		if strings.Contains(block, text) {
			return strings.TrimSpace(block)
		}
	}
	require.FailNow(t, "the manual has no such command", text)
	return ""
}

// Follow runs the blocks that isCommand selects, in order, each with the shell that it gets from
// shell. A block that follows a command and is none itself is that command's output, in which "..."
// stands for any text. A command may fail only if the page shows its output.
func (p Page) Follow(t testing.TB, isCommand *regexp.Regexp, shell func(script string) *exec.Cmd) {
	t.Helper()
	blocks, compared := p.Blocks(), 0
	for i, block := range blocks {
		if !isCommand.MatchString(block) {
			continue
		}
		out, err := shell(block).CombinedOutput()
		if i+1 == len(blocks) || isCommand.MatchString(blocks[i+1]) {
			require.NoError(t, err, "%s%s", block, out)
			continue
		}
		want := strings.ReplaceAll(regexp.QuoteMeta(oneLine(blocks[i+1])), `\.\.\.`, ".*")
		require.Regexp(t, "^"+want+"$", oneLine(string(out)), "%s%s", block, out)
		compared++
	}
	require.NotZero(t, compared, "the page shows no output")
}

func oneLine(text string) string { return strings.TrimSpace(blanks.ReplaceAllString(text, " ")) }
