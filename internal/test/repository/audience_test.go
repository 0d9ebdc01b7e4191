package repository

import (
	"go/parser"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// A reader of the API's documentation must be able to tell whether a package concerns them.
func TestPublicPackagesSayWhoTheyAreFor(t *testing.T) {
	comments := publicPackageComments(t)
	listed := map[string]bool{".": true}
	for _, link := range regexp.MustCompile(`\[`+regexp.QuoteMeta(modulePath)+`/(.+?)\]`).FindAllStringSubmatch(comments["."], -1) {
		listed[link[1]] = true
		assert.NotEmpty(t, comments[link[1]], "plugins.go lists %s, which is not a public package with a comment", link[1])
	}
	for folder, comment := range comments {
		if !listed[folder] && path.Dir(folder) != "handlers" && !strings.Contains(comment, "This package is for ") {
			t.Errorf(`%s: list it in the comment of plugins.go if plugin authors need it, or write "This package is for ..." in its own`, folder)
		}
	}
}

// publicPackageComments returns the comment of each package that other modules can import, by folder.
func publicPackageComments(t *testing.T) map[string]string {
	comments := map[string]string{}
	for _, file := range goFiles(t) {
		folder := path.Dir(file)
		names := strings.Split(folder, "/")
		if slices.Contains(names, "internal") || slices.Contains(names, "testdata") || within(folder, "examples") || strings.HasSuffix(file, "_test.go") {
			continue
		}
		if source := parse(t, file, parser.PackageClauseOnly|parser.ParseComments); source.Name.Name != "main" {
			comments[folder] += source.Doc.Text()
		}
	}
	return comments
}
