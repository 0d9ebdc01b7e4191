package repository

import (
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
)

// These tests check how the manual is organized. CONTRIBUTING.md describes that.

// The logs and alerts of released gateways, name these pages and anchors.
func TestPublishedLinksStillResolve(t *testing.T) {
	for line := range strings.Lines(Read(t, "internal/test/compat/published-links.txt")) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Fields(line)
		page, present := fields[0], anchors(Read(t, fields[0]))
		for _, anchor := range fields[1:] {
			if !slices.Contains(present, anchor) {
				t.Errorf(`%s has lost #%s; keep it as <a id="%[2]s"></a>, at the content or at a link to it`, page, anchor)
			}
		}
	}
}

func TestCodeNamesRealPages(t *testing.T) {
	for _, file := range Files(t, ".go", ".yaml", ".env", ".cfg", ".sh", ".service", ".json", ".js", ".html") {
		for _, page := range pageName.FindAllString(Read(t, file), -1) {
			assert.FileExists(t, Path(page), "%s names it", file)
		}
	}
}

// pageName is how logs, alerts and comments name a page.
var pageName = regexp.MustCompile(`\bdocs/[\w/.-]+\.md`)

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	listed := links(t, index)
	for _, page := range ManualPages(t) {
		if page != index && !slices.ContainsFunc(listed, func(l link) bool { return l.page == page }) {
			t.Errorf("%s does not list %s", index, page)
		}
	}
}
