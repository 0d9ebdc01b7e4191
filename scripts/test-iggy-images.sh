#!/usr/bin/env bash
# Usage: scripts/test-iggy-images.sh VERSION...
#
# Runs `doctor --self-test`, `rehearse` and `make test-iggy` against the server in each of Apache's
# images apache/iggy:VERSION. It needs Docker, and Linux with io_uring.
#
# The tests start, pause and kill many servers and damage their files. So the server's binary,
# which Apache links statically, is copied out of the image and runs on the host.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
	echo "$1" >&2
	exit 1
}

[ $# -gt 0 ] || fail "usage: $0 VERSION..."
for version; do
	[[ $version =~ ^0\.(9|10)\.[0-9]+$ ]] || fail "\"$version\" is not a version of a release of Iggy 0.9 or 0.10"
done
[ "$(uname)" = Linux ] || fail "the tests start Iggy's server only on Linux"

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT

# extract IMAGE FILE copies the server out of an image, and checks that it runs here.
extract() (
	container=$(docker create "$1") || exit
	trap 'docker rm --volumes "$container" >/dev/null' EXIT
	docker cp "$container:/usr/local/bin/iggy-server" "$2" && "$2" --version
)

failed=
for version; do
	minor=$(cut -d . -f 2 <<<"$version")
	server=$work/iggy-server-$version
	extract "apache/iggy:$version" "$server" &&
		env IGGY_SERVER= IGGY_SERVER_0_9= IGGY_SERVER_0_10= "IGGY_SERVER_0_$minor=$server" make --keep-going test-iggy-commands test-iggy ||
		failed+=" $version"
done
[ -z "$failed" ] || fail "FAILED on Iggy$failed"
echo "passed on Iggy $*"
