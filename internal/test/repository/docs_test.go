package repository

import (
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// These tests check the documentation against the code.

var (
	code        = regexp.MustCompile("(?s)```.*?```|`[^`]*`") // f[int](x) is no link
	linkTarget  = regexp.MustCompile(`\]\(([^)#]*)(#[^)]*)?\)`)
	heading     = regexp.MustCompile("(?m)^#+ (.*)$")
	namedAnchor = regexp.MustCompile(`<a id="([^"]+)"></a>`)
	noAnchor    = regexp.MustCompile("[^a-z0-9 _-]")
	codeBlock   = regexp.MustCompile("(?s)```go\n(.*?)```")
	makeCommand = regexp.MustCompile("(?m)(?:`|^ {4,})make ([a-z][a-z-]*)")
)

func TestLinksLeadSomewhere(t *testing.T) {
	for _, page := range Files(t, ".md") {
		checkLinks(t, page)
	}
}

func checkLinks(t *testing.T, page string) {
	for _, link := range links(t, page) {
		if _, err := os.Stat(Path(link.page)); err != nil {
			t.Errorf("%s has a broken link: %v", page, err)
		} else if link.anchor != "" && !slices.Contains(anchors(Read(t, link.page)), link.anchor) {
			t.Errorf("%s has a broken link: %s has no heading #%s", page, link.page, link.anchor)
		}
	}
}

// link is the target of a link within the repository. The anchor may be empty.
type link struct{ page, anchor string }

func links(t *testing.T, page string) []link {
	var all []link
	for _, found := range linkTarget.FindAllStringSubmatch(code.ReplaceAllString(Read(t, page), ""), -1) {
		target := path.Join(path.Dir(page), found[1])
		if found[1] == "" {
			target = page
		}
		if !strings.Contains(found[1], "://") {
			all = append(all, link{target, strings.TrimPrefix(found[2], "#")})
		}
	}
	return all
}

// anchors returns what a link to a part of a page may name: its headings and its <a id> elements.
func anchors(page string) []string {
	var all []string
	for _, found := range heading.FindAllStringSubmatch(namedAnchor.ReplaceAllString(page, ""), -1) {
		all = append(all, strings.ReplaceAll(noAnchor.ReplaceAllString(strings.ToLower(found[1]), ""), " ", "-"))
	}
	for _, found := range namedAnchor.FindAllStringSubmatch(page, -1) {
		all = append(all, found[1])
	}
	return all
}

// Every Go block of these pages is an excerpt of code that is compiled and tested.
func TestGoBlocksComeFromTestedCode(t *testing.T) {
	for page, folders := range map[string][]string{
		"README.md":                    {"examples"},
		"docs/plugins.md":              {"examples", "admin", "plugin", "example_backend_test.go", "internal/test/admin", "internal/test/faults", "internal/test/plugins", "coordinator/coordinatortest"},
		"core/handler/README.md":       {"examples", "internal/test/plugins"},
		"docs/tasks/failures.md":       {"internal/test/faults"},
		"docs/tasks/native-clients.md": {"examples/nativeclients"},
		"docs/tasks/test.md":           {"app/gatewaytest"},
	} {
		var source strings.Builder
		for _, file := range goFiles(t) {
			if slices.ContainsFunc(folders, func(folder string) bool { return within(file, folder) }) {
				source.WriteString(Read(t, file))
			}
		}
		blocks := codeBlock.FindAllStringSubmatch(Read(t, page), -1)
		require.NotEmpty(t, blocks, page)
		for _, block := range blocks {
			require.Truef(t, strings.Contains(source.String(), block[1]), "%s has a block that is not in %v:\n%s", page, folders, block[1])
		}
	}
}

func TestPagesNameRealMakeTargets(t *testing.T) {
	makefile := Read(t, "Makefile")
	for _, page := range OperatorPages(t) {
		for _, found := range makeCommand.FindAllStringSubmatch(Read(t, page), -1) {
			if !strings.Contains(makefile, "\n"+found[1]+":") {
				t.Errorf("%s names the unknown make target %s", page, found[1])
			}
		}
	}
}

// go test passes if -run matches nothing.
func TestMakefileNamesRealTests(t *testing.T) {
	var source strings.Builder
	for _, file := range goFiles(t) {
		if strings.HasSuffix(file, "_test.go") {
			source.WriteString(Read(t, file))
		}
	}
	for _, name := range regexp.MustCompile(`\bTest[A-Z]\w*`).FindAllString(Read(t, "Makefile"), -1) {
		if !strings.Contains(source.String(), "\nfunc "+name) {
			t.Errorf("the Makefile names the unknown test %s", name)
		}
	}
}
