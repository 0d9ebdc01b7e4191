package scripts

import (
	"runtime"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/iggykafka/gateway/internal/program/release"
)

const releaseScript = "GITHUB_REPOSITORY=Example/gateway GH_TOKEN=secret scripts/release.sh "

const releaseFile = "internal/program/release/release.go"

// recorded is the release that the source in these tests names.
const recorded = "1.2.3"

// latestEntry is the changelog's entry for that release.
const latestEntry = "## " + recorded + "\nCommit abc123.\n[Page](README.md#install)\n"

func newRelease(t *testing.T) checkout {
	c := newCheckout(t, "scripts/release.sh", releaseFile, "deploy/helm/kafka-gateway/values.yaml")
	c.write(releaseFile, strings.Replace(c.read(releaseFile), release.Latest, recorded, 1))
	c.write("CHANGELOG.md", "## Unreleased\n\n"+latestEntry+"## 0.1.0\nOld\n## 0.1.0-rc.1\nCommit 0a0a0a.\n")
	c.write("internal/test/compat/testdata/abc123/surface/keys.txt", "")
	c.write("scripts/dist.sh", "#!/bin/sh\nmkdir dist; cd dist; touch kafka-gateway_${VERSION}_amd64.deb; shasum -a 256 *.deb >SHA256SUMS")
	c.fake("helm", `if [ $1 = package ]; then cp $2/values.yaml dist/kafka-gateway-$4.tgz; else note helm "$@"; fi`)
	c.fake("docker", `note docker "$@"`)
	c.fake("gh", `if [ $2 = list ]; then cat ~/published; else note gh "$@"; cat >~/notes; fi`)
	c.write("../published", "v0.1.0\n")
	return c
}

// publish returns the calls of a whole release, with V for its version.
func (c checkout) publish(version string) string {
	for _, stage := range []string{"build", "push", "announce"} {
		c.run(0, releaseScript+stage+" v"+version)
	}
	return strings.ReplaceAll(strings.Join(c.calls(), "\n"), version, "V")
}

func TestRelease(t *testing.T) {
	c := newRelease(t)
	calls := c.publish(recorded)
	for _, want := range []string{
		"linux/amd64,linux/arm64 --file deploy/Dockerfile --tag ghcr.io/example/kafka-gateway:V --tag ghcr.io/example/kafka-gateway:latest --build-arg VERSION=vV",
		"linux/amd64,linux/arm64 --file deploy/Dockerfile.dev --tag ghcr.io/example/kafka-gateway-dev:V --tag ghcr.io/example/kafka-gateway-dev:7.V ",
		"helm push dist/kafka-gateway-V.tgz oci://ghcr.io/example/charts",
		"--latest=true --prerelease=false --notes-file - dist/kafka-gateway_V_amd64.deb dist/kafka-gateway-V.tgz dist/SHA256SUMS",
	} {
		require.Contains(t, calls, want)
	}
	require.NotContains(t, calls, "secret")
	require.Contains(t, c.run(0, "cat dist/*.tgz"), "\nimage: ghcr.io/example/kafka-gateway:"+recorded+"\n")
	require.Equal(t, "Commit abc123.\n[Page](https://github.com/Example/gateway/blob/v"+recorded+"/README.md#install)\n", c.read("../notes"))
}

func TestPrereleaseIsNotTheLatest(t *testing.T) {
	c := newRelease(t)
	c.write("CHANGELOG.md", "## 99.0.0 (unreleased)\nNext\n")
	calls := c.publish("99.0.0-rc.1")
	require.NotContains(t, calls, ":latest")
	require.Contains(t, calls, "--latest=false --prerelease=true")
	require.Equal(t, "Next\n", c.read("../notes"))
}

func TestRecordedPrereleaseHasItsOwnNotes(t *testing.T) {
	const entry = "## 2.0.0-rc.1\nCommit abc123.\n"
	c := newRelease(t)
	c.write(releaseFile, `const Latest = "2.0.0-rc.1"`)
	c.write("CHANGELOG.md", "## Unreleased\nNext\n"+entry)
	require.Contains(t, c.run(1, releaseScript+"build v2.0.0-rc.1"), "has unreleased changes")

	c.write("CHANGELOG.md", "## Unreleased\n"+entry)
	require.Contains(t, c.publish("2.0.0-rc.1"), "--latest=false --prerelease=true")
	require.Equal(t, "Commit abc123.\n", c.read("../notes"))
}

func TestLinksWorkInTheNotes(t *testing.T) {
	c := newRelease(t)
	c.write(releaseFile, `const Latest = "2.0.0-rc.1"`)
	c.write("CHANGELOG.md", "## Unreleased\n## 2.0.0-rc.1\nCommit abc123.\n[a](docs/cli.md) [b](#repair) [c](plugin/module.go)\n")
	c.publish("2.0.0-rc.1")
	const tree = "https://github.com/Example/gateway/blob/v2.0.0-rc.1/"
	want := "Commit abc123.\n[a](" + tree + "docs/cli.md) [b](" + tree + "CHANGELOG.md#repair) [c](" + tree + "plugin/module.go)\n"
	require.Equal(t, want, c.read("../notes"))
}

func TestPatchOfAnOlderReleaseIsNotTheLatest(t *testing.T) {
	c := newRelease(t)
	c.write(releaseFile, `const Latest = "1.9.1"`)
	c.write("CHANGELOG.md", "## 1.9.1\nCommit abc123.\n")
	c.write("../published", "v1.10.0\nv1.9.0\n")
	calls := c.publish("1.9.1")
	require.Contains(t, calls, "kafka-gateway-dev:V")
	require.NotContains(t, calls, ":latest")
	require.Contains(t, calls, "--latest=false --prerelease=false")

	require.Contains(t, c.run(1, "rm ~/published; "+releaseScript+"push v1.9.1"), "cannot list the published releases")
	require.Empty(t, c.calls())
}

func TestWrongReleaseIsNotPublished(t *testing.T) {
	c := newRelease(t)
	require.Contains(t, c.run(1, releaseScript+"build main"), "the tag must look like")
	require.Contains(t, c.run(1, releaseScript+"build v99.0.0"), "this source is not release 99.0.0")
	require.Contains(t, c.run(1, releaseScript+"build v0.1.0-rc.1"), "this source is not release 0.1.0-rc.1")
	require.Contains(t, c.run(1, releaseScript+"push v1.0.0-rc.1"), "is missing")
	c.run(0, releaseScript+"build v1.0.0-rc.1")
	c.write("dist/kafka-gateway-1.0.0-rc.1.tgz", "damaged")
	require.Contains(t, c.run(1, releaseScript+"push v1.0.0-rc.1"), "tgz: FAILED")
	require.Empty(t, c.calls())
}

func TestOnlyTheRecordedSourceIsReleased(t *testing.T) {
	c := newRelease(t)
	for want, changelog := range map[string]string{
		"has unreleased changes":        "## Unreleased\nNext\n" + latestEntry,
		"is newer than release":         "## " + recorded + " (unreleased)\nCommit abc123.\n",
		"names no commit":               "## 0.1.0\nCommit abc123.\n",
		"commit def456 is not recorded": "## " + recorded + "\nCommit def456.\n",
	} {
		c.write("CHANGELOG.md", changelog)
		require.Contains(t, c.run(1, releaseScript+"build v"+recorded), want)
	}
}

func TestIggyImages(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("the script needs Linux")
	}
	c := newCheckout(t, "scripts/test-iggy-images.sh")
	c.fake("docker", `case $1 in
		create) [ $2 != apache/iggy:0.9.99 ] && echo $2 ;;
		cp) printf '#!/bin/sh\necho %s' ${2%:*} >$3; chmod +x $3 ;;
		rm) note removed $3 ;;
	esac`)
	c.fake("make", `note $2 $3 "0.9=$($IGGY_SERVER_0_9) 0.10=$($IGGY_SERVER_0_10)"; exit ${FAILURES:-0}`)
	require.Contains(t, c.run(1, "scripts/test-iggy-images.sh 0.9.0 latest"), "is not a version")
	require.Contains(t, c.run(1, "scripts/test-iggy-images.sh 0.9.99 0.9.0 0.10.0"), "FAILED on Iggy 0.9.99\n")
	require.Equal(t, []string{
		"removed apache/iggy:0.9.0", "test-iggy-commands test-iggy 0.9=apache/iggy:0.9.0 0.10=",
		"removed apache/iggy:0.10.0", "test-iggy-commands test-iggy 0.9= 0.10=apache/iggy:0.10.0",
	}, c.calls())
	c.run(0, "scripts/test-iggy-images.sh 0.9.0")
	c.run(1, "FAILURES=1 scripts/test-iggy-images.sh 0.9.0")
}
