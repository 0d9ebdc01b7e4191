// Package releasetest builds the gateways of earlier releases from the Git history.
package releasetest

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/clienttest"
)

// The commits of releases.
const (
	// V030 is the first release with several active gateways.
	V030 = "6c5973b8"
	V040 = "258142ec"
	// Latest is the commit of release.Latest.
	Latest = V040
)

// Build returns the path of a commit's gateway, which it builds unless the cache has it.
func Build(t *testing.T, commit string) string {
	if err := exec.Command("git", "cat-file", "-e", commit+"^{commit}").Run(); err != nil { // #nosec G204 -- a test's constant
		t.Skipf("commit %s is missing, as in a shallow clone or a source archive: %v", commit, err)
	}
	dir := clienttest.Install(t, "gateway-"+commit, nil, func(dir string) {
		root, err := exec.Command("git", "rev-parse", "--show-toplevel").Output()
		require.NoError(t, err)
		source, archive := t.TempDir(), filepath.Join(t.TempDir(), "source.tar")
		clienttest.Command(t, strings.TrimSpace(string(root)), "git", "archive", "--output", archive, commit)
		clienttest.Command(t, source, "tar", "-xf", archive)
		clienttest.Command(t, source, "env", "CGO_ENABLED=0", "go", "build", "-buildvcs=false", "-trimpath", "-o", dir+string(os.PathSeparator), "./app/kafka-gateway")
	})
	return filepath.Join(dir, "kafka-gateway")
}
