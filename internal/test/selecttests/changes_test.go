package main

import (
	"os"
	"os/exec"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAffectedPackages(t *testing.T) {
	g, err := load(write(t, map[string]string{
		"low/l.go":         `package low; import "embed"`,
		"high/h.go":        `package high; import "` + module + `/low"`,
		"user/u_test.go":   `package user; import "` + module + `/high"`,
		"apart/a.go":       `package apart; import "` + module + `/user"; const invalid = ".."`,
		"pages/p_test.go":  `package pages; const page = "../README.md"`,
		"build/b.go":       `package build; const program = "` + module + `/app/kafka-gateway"`,
		"binary/b_test.go": `package binary; import "` + module + `/build"`,
	}), "clients")
	require.NoError(t, err)
	const all = "./low ./high ./user ./apart ./pages ./binary ./examples/a/..."
	for file, want := range map[string]string{
		"go.sum":               all,
		"low/deleted.go":       "./low ./high ./user ./pages ./binary ./examples/a/...",
		"low/static/page.html": "./low ./high ./user ./pages ./binary ./examples/a/...",
		"low/l_test.go":        "./low",
		"high/h.go":            "./high ./user ./pages ./binary ./examples/a/...",
		"high/README.md":       "./high ./pages ./binary",
		"README.md":            "./pages ./binary",
		"examples/a/a_test.go": "./examples/a/...",
	} {
		got := g.narrow(strings.Fields("go test "+all+" -seeds 2"), []string{file})
		require.Equal(t, "go test "+want+" -seeds 2", strings.Join(got, " "), file)
	}
	require.Nil(t, g.narrow([]string{"go", "test", "./low"}, []string{"high/h.go"}))
	require.True(t, g.affects("low/l_test.go", layoutTests))
}

func TestChangedFiles(t *testing.T) {
	root := write(t, map[string]string{"old": "moves", "edited": "1", "same": "2"})
	script := exec.Command("sh", "-ec", `
		git init -q; git config user.name test; git config user.email test@example.com
		git add .; git commit -qm first
		git mv old 'new name'; git commit -qm second
		echo more >>edited; touch untracked`)
	script.Dir = root
	script.Env = []string{"PATH=" + os.Getenv("PATH")}
	out, err := script.CombinedOutput()
	require.NoError(t, err, "%s", out)
	for commits, want := range map[string][]string{
		"HEAD~..HEAD": {"edited", "new name", "old", "untracked"},
		"HEAD":        {"edited", "untracked"},
		"HEAD..HEAD":  {"edited", "untracked"},
	} {
		got, err := changedFiles(root, commits)
		require.NoError(t, err)
		require.Equal(t, want, got, commits)
	}
	_, err = changedFiles(root, "missing")
	require.ErrorContains(t, err, `cannot list the changes of "missing"`)
}
