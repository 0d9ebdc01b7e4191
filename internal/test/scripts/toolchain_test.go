package scripts

import (
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/test/repository"
)

// switchingGo is a fake of Go in the version INSTALLED, which obeys GOTOOLCHAIN. It notes the
// version that runs each command, except for the query of that version.
const switchingGo = `
case ${GOTOOLCHAIN:-auto} in
auto | local) version=$INSTALLED ;;
*) version=$GOTOOLCHAIN; [ -z "$OFFLINE" ] || exit 1 ;;
esac
if [ "$*" = "env GOVERSION" ]; then echo "$version"; else note "$1 $version"; fi
if [ "$1" = run ]; then echo ./selected; fi`

func fallbackGo(t *testing.T) string {
	found := regexp.MustCompile(`(?m)^FALLBACK_GO := (.+)$`).FindStringSubmatch(repository.Read(t, "Makefile"))
	require.NotNil(t, found)
	return found[1]
}

func TestMakeChoosesASupportedGo(t *testing.T) {
	c := newCheckout(t, "Makefile", "CHANGELOG.md")
	c.fake("go", switchingGo)
	fallback := fallbackGo(t)
	for _, test := range []struct {
		command, want string
		notices       int
	}{
		{"INSTALLED=go1.27.8 OFFLINE=1 make", "go1.27.8", 0},
		{"INSTALLED=go1.27.30 OFFLINE=1 make", "go1.27.30", 0},
		{"INSTALLED=go1.28rc1 make", fallback, 1},
		{"INSTALLED='devel go1.30-abcdef' make", fallback, 1},
		{"INSTALLED=go1.28.0 GOTOOLCHAIN=local make", fallback, 1},
		{"INSTALLED=go1.27.8 GOTOOLCHAIN=go1.28.0 make", fallback, 1},
		{"INSTALLED=go1.28.0 GOTOOLCHAIN=go1.27.1 make", "go1.27.1", 0},
		{"INSTALLED=go1.28.0 make GOTOOLCHAIN=go1.27.1", "go1.27.1", 0},
		{"INSTALLED=go1.28.0 make GOTOOLCHAIN=local", "go1.28.0", 0},
	} {
		out := c.run(0, test.command+" test VERBOSE=1")
		// The first two calls come from $(shell), and the others from the recipe.
		require.Equal(t, []string{"env " + test.want, "run " + test.want, "test " + test.want, "test " + test.want}, c.calls(), test.command)
		require.Equal(t, test.notices, strings.Count(out, "make sets GOTOOLCHAIN="+fallback), test.command)
	}
}

func TestMakeStopsIfItCannotDownloadGo(t *testing.T) {
	c := newCheckout(t, "Makefile", "CHANGELOG.md")
	c.fake("go", switchingGo)
	require.Contains(t, c.run(2, "INSTALLED=go1.28.0 OFFLINE=1 make build"), "install Go 1.27")
	require.Empty(t, c.calls())
}

func TestManualNamesTheGoThatMakeChooses(t *testing.T) {
	require.Contains(t, repository.Read(t, "docs/troubleshooting/README.md"), "GOTOOLCHAIN="+fallbackGo(t))
}
