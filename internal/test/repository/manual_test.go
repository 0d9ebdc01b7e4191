package repository

import (
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
)

// These tests check how the manual is organized. README.md describes that.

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

// What a user needs is in the manual. The notes under internal are for maintainers, and a link to a folder shows its notes.
func TestManualLinksIntoInternalOnlyForSourceFiles(t *testing.T) {
	for _, page := range ManualPages(t) {
		for _, link := range links(t, page) {
			internal := slices.Contains(strings.Split(link.page, "/"), "internal")
			if within(page, "docs") && internal && path.Ext(link.page) != ".go" {
				t.Errorf("%s links to %s, which is not a source file; move what a user needs into docs", page, link.page)
			}
		}
	}
}

// The manual describes the present. Only the changelog and the steps for upgrades name releases.
func TestPagesNameNoRelease(t *testing.T) {
	var releases []string // the newest first
	for line := range strings.Lines(Read(t, "internal/test/compat/releases.txt")) {
		releases = append(releases, strings.Fields(line)[0])
	}
	require.NotEmpty(t, releases)

	others := []string{"ARCHITECTURE.md", "CONTRIBUTING.md", "SECURITY.md", "bench/README.md", "deploy/helm/kafka-gateway/README.md",
		"internal/test/README.md", "internal/test/repository/README.md", "scripts/README.md"}
	for _, page := range append(ManualPages(t), others...) {
		if page == "docs/upgrading.md" {
			continue
		}
		for _, mention := range releasesIn(Read(t, page), releases) {
			t.Errorf("%s names a release of the gateway in %q; move that to the changelog, "+
				"or if the version is another program's, put that program's name directly before it", page, mention)
		}
	}
}

func TestWhatNamesARelease(t *testing.T) {
	releases := []string{"1.0.0-rc.1", "0.8.0", "0.5.0"}
	for text, want := range map[string]int{
		"with release 0.8.0, for which":       1,
		"*Release 0.5.0.*":                    1,
		"From 0.8.0 and\n1.0.0-rc.1, or back": 2,
		"| Iggy 0.9 | 0.5.0 |":                1,
		"the tag `v0.8.0`":                    1,
		"kafka-gateway:0.8.0":                 1,
		"since release 0.5":                   1,
		"Iggy 0.8.0, or Iggy\n0.8.0":          0,
		"apache/iggy:0.8.0":                   0,
		"Iggy 0.8 and 0.9.0-edge.5":           0,
		"aiokafka 0.5.0":                      0,
		"it takes from 0.5 to 0.8 s":          0,
		"on 10.0.8.0 or 0.8.0.1":              0,
	} {
		assert.Len(t, releasesIn(text, releases), want, text)
	}
}

var (
	// versionMention matches a version, and the word directly before it if there is one.
	versionMention = regexp.MustCompile("(?:([A-Za-z][\\w-]*)[\\s:`]+)?\\bv?(\\d+(?:\\.\\d+)+(?:-[a-z]+\\.\\d+)?)")

	// ownNames are the words that make a version the gateway's, even a short one such as 0.5.
	ownNames = strings.Fields("release releases gateway gateways kafka-gateway kafka-gateway-dev")
	// plainWords name no program, so a whole version after one of them is the gateway's too.
	plainWords = strings.Fields("after against and as at before between by chart for from image in is of on or since tag than the to unlike until version was with")
)

// releasesIn returns the places where text names one of the gateway's releases. Other programs have
// some of the same version numbers, so the word before a version decides whose it is.
func releasesIn(text string, releases []string) (mentions []string) {
	for _, found := range versionMention.FindAllStringSubmatch(text, -1) {
		word, version := strings.ToLower(found[1]), found[2]
		own := slices.Contains(ownNames, word)
		unnamed := word == "" || slices.Contains(plainWords, word)
		if (own || unnamed) && slices.Contains(releases, version) || own && slices.Contains(releases, version+".0") {
			mentions = append(mentions, found[0])
		}
	}
	return mentions
}
