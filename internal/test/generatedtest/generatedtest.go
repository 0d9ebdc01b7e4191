// Package generatedtest keeps generated files, and generated parts of Markdown pages, in step with
// the code. A test computes the text. With the flag -update it is written; without the flag,
// stale text fails the test.
package generatedtest

import (
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

var update = flag.Bool("update", false, "regenerate the generated files")

// File checks the whole content of a file.
func File(t *testing.T, file, want string) {
	t.Helper()
	if *update {
		require.NoError(t, os.WriteFile(file, []byte(want), 0o600))
	}
	have, err := os.ReadFile(file)
	require.NoError(t, err)
	require.Equal(t, want, string(have), "%s is outdated: run make generate", file)
}

// Part checks the text of a page between the lines "<!-- generated: name -->" and "<!-- end -->".
// Tests that share a page must not run in parallel.
func Part(t *testing.T, page, name, want string) {
	t.Helper()
	begin, end := "<!-- generated: "+name+" -->\n", "<!-- end -->\n"
	text, err := os.ReadFile(page)
	require.NoError(t, err)
	before, rest, found := strings.Cut(string(text), begin)
	require.True(t, found, "%s has no line %q", page, begin)
	_, after, found := strings.Cut(rest, end)
	require.True(t, found, "%s has no line %q", page, end)
	File(t, page, before+begin+want+end+after)
}

// Table formats a Markdown table. The first row is its header.
func Table(rows [][]string) string {
	var table strings.Builder
	for i, row := range rows {
		for _, cell := range row {
			table.WriteString(strings.TrimRight("| "+strings.ReplaceAll(cell, "|", `\|`), " ") + " ")
		}
		table.WriteString("|\n")
		if i == 0 {
			table.WriteString(strings.Repeat("| --- ", len(row)) + "|\n")
		}
	}
	return table.String()
}
