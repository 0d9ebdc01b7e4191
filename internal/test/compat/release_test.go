package compat_test

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/program/release"
	"github.com/iggykafka/gateway/internal/test/releasetest"
)

// releasesFile has a line "VERSION COMMIT" for each release, the newest first.
const releasesFile = "releases.txt"

func TestAllNameTheSameRelease(t *testing.T) {
	t.Parallel()
	newest := regexp.MustCompile(`(?m)^## (\d.*)\n\nCommit (\w+)\.$`).FindStringSubmatch(readFile(t, "../../../CHANGELOG.md"))
	require.Equal(t, []string{release.Latest, releasetest.Latest}, newest[1:])
	require.Equal(t, release.Latest+" "+releasetest.Latest, readLines(t, releasesFile)[0])
	require.Contains(t, readFile(t, "../../../deploy/helm/kafka-gateway/Chart.yaml"), "version: "+release.Latest+"\nappVersion: "+release.Latest+"\n")
	require.Contains(t, readFile(t, "../../../docs/upgrading.md"), "The newest release is "+release.Latest)
	require.Contains(t, current().run(t, "version"), "kafka-gateway v"+release.Next+"+devel")
	require.Contains(t, readFile(t, "../../../docs/upgrading.md"), "will become "+release.Next+".")
}

// prerelease matches Iggy's prerelease in the name of a part. Later recordings have that part on Iggy 0.9.0.
var prerelease = regexp.MustCompile(`-0\.9(-|$)`)

// TestRecord passes although it skips the parts whose Iggy server is missing.
func TestLatestRecordingIsWhole(t *testing.T) {
	t.Parallel()
	for _, line := range readLines(t, releasesFile) {
		_, commit, _ := strings.Cut(line, " ")
		parts, err := os.ReadDir(filepath.Join("testdata", commit))
		require.NoError(t, err, "the release is not recorded")
		for _, part := range parts {
			_, err := os.Stat(filepath.Join("testdata", releasetest.Latest, prerelease.ReplaceAllString(part.Name(), "-0.9.0$1")))
			require.NoError(t, err, "release %s has this part", commit)
		}
	}
}
