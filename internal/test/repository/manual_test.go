package repository

import (
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check how the manual is organized. CONTRIBUTING.md describes that.

// Bookmarks, and the logs and alerts of released gateways, name these pages and anchors.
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

// A signpost is a list item that keeps the anchors of moved content, and links to its new place.
var signpost = regexp.MustCompile(`(?m)^- (?:<a id="[^"]+"></a>)+\[`)

// isSignpostPage reports whether a page only says where its content has moved.
func isSignpostPage(text string) bool {
	_, body, _ := strings.Cut(text, "\n\n")
	return (signpost.MatchString(text) || strings.HasPrefix(body, "- [")) && !strings.Contains(text, "\n## ")
}

// Signposts are for links from outside. Ours lead straight to the content.
func TestNoLinkPassesThroughASignpost(t *testing.T) {
	var moved []link
	var movedPages []string
	for _, page := range ManualPages(t) {
		text := Read(t, page)
		if isSignpostPage(text) {
			movedPages = append(movedPages, page)
		}
		for _, anchor := range anchors(strings.Join(signpost.FindAllString(text, -1), "")) {
			moved = append(moved, link{page, anchor})
		}
	}
	require.NotEmpty(t, movedPages)
	for _, page := range Files(t, ".md") {
		for _, link := range links(t, page) {
			if slices.Contains(movedPages, link.page) || slices.Contains(moved, link) {
				t.Errorf("%s links to the signpost %s#%s; link to where that leads", page, link.page, link.anchor)
			}
		}
	}
	for _, file := range Files(t, ".go", ".yaml", ".env", ".cfg", ".sh", ".service", ".json", ".js", ".html") {
		for _, page := range pageName.FindAllString(Read(t, file), -1) {
			if _, err := os.Stat(Path(page)); err != nil || slices.Contains(movedPages, page) {
				t.Errorf("%s names %s, which is missing or only a signpost", file, page)
			}
		}
	}
}

// pageName is how logs, alerts and comments name a page.
var pageName = regexp.MustCompile(`\bdocs/[\w/.-]+\.md`)

func TestIndexListsEveryPage(t *testing.T) {
	const index = "docs/README.md"
	listed := links(t, index)
	for _, page := range ManualPages(t) {
		if page != index && !isSignpostPage(Read(t, page)) && !slices.ContainsFunc(listed, func(l link) bool { return l.page == page }) {
			t.Errorf("%s does not list %s", index, page)
		}
	}
}

// isReference reports whether a page is for looking things up, and so may be of any length.
func isReference(page string) bool {
	return within(page, "docs/reference") ||
		slices.Contains([]string{"docs/reference.md", "docs/cli.md", "docs/compatibility.md", "docs/configuration.md", "docs/plugins.md"}, page)
}

func TestManualIsShort(t *testing.T) {
	const advice = "; leave something out, but never compress a sentence"
	var introduction, total int
	for _, page := range ManualPages(t) {
		words := len(strings.Fields(Read(t, page)))
		total += words
		if page == "README.md" || page == "docs/concepts.md" || within(page, "docs/start") {
			introduction += words
		}
		if !isReference(page) {
			assert.LessOrEqual(t, words, 2000, "words in "+page+advice)
		}
	}
	assert.LessOrEqual(t, introduction, 4500, "words in the README, Start and Concepts"+advice)
	assert.LessOrEqual(t, total, 45000, "words in the manual"+advice)
}
