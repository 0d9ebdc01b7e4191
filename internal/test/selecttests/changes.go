package main

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"regexp"
	"slices"
	"strings"
)

// changedFiles returns the files that a range of commits changes. A single commit is compared with the working tree.
// Uncommitted changes always count, because the tests run on the working tree.
func changedFiles(root, commits string) ([]string, error) {
	commands := [][]string{
		{"diff", "-z", "--name-only", "--no-renames", "--end-of-options", commits, "--"},
		{"diff", "-z", "--name-only", "--no-renames", "HEAD", "--"},
		{"ls-files", "-z", "--others", "--exclude-standard"},
	}
	var files []string
	for _, args := range commands {
		git := exec.Command("git", args...)
		git.Dir, git.Stderr = root, os.Stderr
		out, err := git.Output()
		if err != nil {
			return nil, fmt.Errorf("cannot list the changes of %q: %w", commits, err)
		}
		files = append(files, strings.FieldsFunc(string(out), func(r rune) bool { return r == 0 })...)
	}
	slices.Sort(files)
	return slices.Compact(files), nil
}

// affectsAll matches the files that decide how every test is built or run.
var affectsAll = regexp.MustCompile(`^(go\.mod|go\.sum|Makefile|\.ci/.*|scripts/install-test-clients\.sh|internal/test/selecttests/.*)$`)

// layoutTests read every file, even the tests of other packages.
const layoutTests = "internal/test/repository"

// affects reports whether a change to a file can change the result of a directory's tests.
func (g *graph) affects(file, dir string) bool {
	if affectsAll.MatchString(file) || dir == layoutTests {
		return true
	}
	isTest := strings.HasSuffix(file, "_test.go")
	if g.packages[dir] == nil { // another module, such as an example, whose imports are unknown
		return strings.HasPrefix(file, dir+"/") || !isTest && path.Ext(file) != ".md"
	}
	home := g.homeOf(file)
	if home == dir || isTest {
		return home == dir
	}
	// Code "looks outside" if it may read files above its directory, or build the gateway. Any file may then matter.
	for linked := range g.linkedBy(dir) {
		p := g.packages[linked]
		embedsFiles := slices.Contains(p.imports, outside+"embed") // outside is the prefix of other modules' packages
		compilesFile := linked == home && (path.Ext(file) == ".go" || embedsFiles)
		if p.looksOutside || compilesFile {
			return true
		}
	}
	return g.packages[dir].testsLookOutside
}

// homeOf returns the nearest package at or above a file's directory.
func (g *graph) homeOf(file string) string {
	dir := path.Dir(file)
	for dir != "." && g.packages[dir] == nil {
		dir = path.Dir(dir)
	}
	return dir
}

// narrow removes the packages that no changed file affects from a command. It returns nil if none is left.
func (g *graph) narrow(command, changed []string) []string {
	isPackage := func(arg string) bool { return arg == "." || strings.HasPrefix(arg, "./") }
	command = slices.DeleteFunc(slices.Clone(command), func(arg string) bool {
		if !isPackage(arg) || arg == "./..." {
			return false
		}
		dir := path.Clean(strings.TrimSuffix(arg, "/..."))
		return !slices.ContainsFunc(changed, func(file string) bool { return g.affects(file, dir) })
	})
	if !slices.ContainsFunc(command, isPackage) {
		return nil
	}
	return command
}

// runAffected runs a go test command on those of its packages that a range of commits affects.
func runAffected(commits string, command []string) error {
	changed, err := changedFiles(".", commits)
	if err != nil {
		return err
	}
	g, err := load(".", "clients")
	if err != nil {
		return err
	}
	command = g.narrow(command, changed)
	if command == nil {
		fmt.Println(commits, "affects none of these packages")
		return nil
	}
	test := exec.Command(command[0], command[1:]...)
	test.Stdout, test.Stderr = os.Stdout, os.Stderr
	return test.Run()
}
