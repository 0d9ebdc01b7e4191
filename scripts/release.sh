#!/usr/bin/env bash
# Usage: scripts/release.sh build|push|announce TAG
#
#   build     build the archives, the Debian packages, the chart and their checksums in dist/
#   push      build and push both images for amd64 and arm64, and push the chart in dist/
#   announce  create the GitHub release, with the files in dist/ and the changelog's entry
#
# GITHUB_REPOSITORY is OWNER/NAME. push and announce need a token in GH_TOKEN. A tag with a
# suffix, such as v1.2.3-rc.1, is a prerelease, and is not "latest". Neither is a release if a higher
# one has been published. A prerelease without an entry in the changelog has the notes of the unreleased entry.
set -euo pipefail
cd "$(dirname "$0")/.."

fail() {
	echo "$1" >&2
	exit 1
}

# notes ENTRY prints an entry of the changelog.
# The entry Unreleased may also have a heading such as "1.2.3 (unreleased)".
notes() {
	awk -v entry="$1" '
		/^## / {
			name = ($3 == "(unreleased)") ? "Unreleased" : $2
			inside = name == entry
			next
		}
		inside' CHANGELOG.md
}

[[ $# -eq 2 && $1 =~ ^(build|push|announce)$ ]] || fail "usage: $0 build|push|announce TAG"
tag=$2
version=${tag#v}
[[ $tag =~ ^v[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || fail "the tag must look like v1.2.3 or v1.2.3-rc.1, not \"$tag\""
[[ ${GITHUB_REPOSITORY:-} == ?*/?* ]] || fail "set GITHUB_REPOSITORY to OWNER/NAME"

prerelease=false
if [[ $version == *-* ]]; then prerelease=true; fi

if $prerelease && [ -z "$(notes "$version")" ]; then
	entry=Unreleased
else
	entry=$version
	help='see "Recording a release" in internal/storage/format/README.md'
	grep -qxF "const Latest = \"$version\"" internal/program/release/release.go || fail "this source is not release $version; $help"
	[ -z "$(notes Unreleased)" ] || fail "this source is newer than release $version, because the changelog has unreleased changes; $help"
	commit=$(notes "$version" | sed -n 's/^Commit \([0-9a-f]*\)\.$/\1/p')
	[ -n "$commit" ] || fail "the changelog names no commit for release $version; $help"
	[ -d "internal/test/compat/testdata/$commit" ] || fail "commit $commit is not recorded; $help"
fi

dist=${DIST:-dist}
chart=kafka-gateway-$version.tgz
registry=ghcr.io
# The name of an image has no capitals.
owner=$(tr '[:upper:]' '[:lower:]' <<<"${GITHUB_REPOSITORY%/*}")
home=https://github.com/$GITHUB_REPOSITORY

build() {
	VERSION=$version DIST=$dist scripts/dist.sh
	# Unlike the chart in the source, the published one has a default image.
	work=$(mktemp -d)
	trap 'rm -rf "$work"' EXIT
	cp -R deploy/helm/kafka-gateway "$work"
	sed "s|^image: \"\"|image: $registry/$owner/kafka-gateway:$version|" deploy/helm/kafka-gateway/values.yaml >"$work/kafka-gateway/values.yaml"
	helm package "$work/kafka-gateway" --version "$version" --app-version "$version" --destination "$dist"
	(cd "$dist" && shasum -a 256 "$chart" >>SHA256SUMS)
}

# image NAME DOCKERFILE [ANOTHER_TAG] builds and pushes an image.
image() {
	local tags=(--tag "$registry/$owner/$1:$version")
	if [ $# -eq 3 ]; then tags+=(--tag "$registry/$owner/$1:$3"); fi
	if $latest; then tags+=(--tag "$registry/$owner/$1:latest"); fi
	docker buildx build --push --platform linux/amd64,linux/arm64 --file "$2" "${tags[@]}" --build-arg "VERSION=$tag" \
		--label "org.opencontainers.image.source=$home" --label "org.opencontainers.image.version=$version" .
}

push() {
	docker login "$registry" --username "$owner" --password-stdin <<<"$GH_TOKEN"
	helm registry login "$registry" --username "$owner" --password-stdin <<<"$GH_TOKEN"
	image kafka-gateway deploy/Dockerfile
	# Testcontainers takes the tag for a version of Confluent Platform, and refuses KRaft mode below 7.0.0.
	image kafka-gateway-dev deploy/Dockerfile.dev "7.$version"
	helm push "$dist/$chart" "oci://$registry/$owner/charts"
}

announce() {
	notes "$entry" |
		sed -E "s|\]\(#|](CHANGELOG.md#|g; s|\]\(([^):]+)\)|]($home/blob/$tag/\1)|g" |
		gh release create "$tag" --repo "$GITHUB_REPOSITORY" --verify-tag --title "$version" --latest=$latest --prerelease=$prerelease --notes-file - \
			"$dist/kafka-gateway_${version}_"* "$dist/$chart" "$dist/SHA256SUMS"
}

# highest prints the highest tag among this release and the published ones. A tag alone does not count, because its tests may have failed.
highest() {
	gh release list --repo "$GITHUB_REPOSITORY" --exclude-drafts --exclude-pre-releases --limit 10000 --json tagName --jq '.[].tagName' |
		sort -V - <(echo "$tag") | tail -n 1
}

if [ "$1" != build ]; then
	[ -n "${GH_TOKEN:-}" ] || fail "set GH_TOKEN"
	[ -e "$dist/$chart" ] || fail "$dist/$chart is missing; run $0 build $tag first"
	(cd "$dist" && shasum -a 256 --check SHA256SUMS)
	highest_tag=$(highest) || fail "cannot list the published releases, so it is unknown whether $tag is the latest"
	latest=false
	if ! $prerelease && [ "$highest_tag" = "$tag" ]; then latest=true; fi
fi
"$1"
