package gateway_test

import (
	"slices"
	"strings"
	"testing"
)

// These tests check how the manual is organised. CONTRIBUTING.md describes that.

// manualPages returns the README and every page in docs and below it.
func manualPages(t *testing.T) []string {
	t.Helper()
	return slices.DeleteFunc(files(t, ".md"), func(page string) bool { return page != "README.md" && !within(page, "docs") })
}

// Bookmarks, and the logs and alerts of released gateways, name these pages and anchors.
func TestPublishedLinksStillResolve(t *testing.T) {
	for line := range strings.Lines(read(t, "internal/test/compat/published-links.txt")) {
		if strings.HasPrefix(line, "#") {
			continue
		}
		fields := strings.Fields(line)
		page, present := fields[0], anchors(read(t, fields[0]))
		for _, anchor := range fields[1:] {
			if !slices.Contains(present, anchor) {
				t.Errorf(`%s has lost #%s; keep it as <a id="%[2]s"></a>, at the content or at a link to it`, page, anchor)
			}
		}
	}
}
