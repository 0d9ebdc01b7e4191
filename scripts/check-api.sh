#!/usr/bin/env bash
# Fails if the module's exported Go API is incompatible with a recorded release.
#
#   scripts/check-api.sh               compare the working tree with every release
#   scripts/check-api.sh --record REV  record the API of a Git tag or commit
#
# A release's API is a committed file of apidiff's export data, so the check
# needs no Git history. docs/upgrading.md states the promise.
set -euo pipefail
cd "$(dirname "$0")/.."

apidiff=golang.org/x/exp/cmd/apidiff@v0.0.0-20260908205506-85c1c2202aba
releases=internal/test/compat/testdata

case "$#:${1:-}" in
0: | 2:--record) ;;
*)
	echo "usage: $0 [--record REV]" >&2
	exit 2
	;;
esac

tmp=$(mktemp -d)
trap 'rm -rf "$tmp"' EXIT
GOBIN=$tmp go install "$apidiff"
module=$(go list -m)

if [ $# -eq 2 ]; then
	mkdir "$tmp/tree"
	git archive "$2" | tar -x -C "$tmp/tree"
	(
		cd "$tmp/tree"
		# Commands and directories of tests cannot be imported, so they are not API.
		find . -name '*_test.go' -delete
		go list -f '{{if eq .Name "main"}}{{.Dir}}{{end}}' ./... | while read -r dir; do rm "$dir"/*.go; done
		"$tmp/apidiff" -m -w "$tmp/released" "$module"
	)
	mkdir -p "$releases/$2"
	gzip -9n <"$tmp/released" >"$releases/$2/api.gz"
	exit
fi

# apidiff follows an alias only in the package that declares it, and elsewhere compares
# names. These rules drop a change that only replaces a deprecated alias with its type.
find . -name deprecated.go -not -path './.*' | while read -r file; do
	package=$module$(dirname "${file#.}")
	sed -n 's/^type \([[:alnum:]]*\) = \([[:alnum:]]*\)$/\1 \2/p' "$file" | while read -r old new; do
		printf 's#%s\\.%s\\([^[:alnum:]_]\\)#%s.%s\\1#g\n' "${package%/}" "$old" "${package%/}" "$new"
	done
done >"$tmp/aliases.sed"
# tracing.Tracer is an alias of a type in another package. core/tracing/api_test.go checks that type.
cat >>"$tmp/aliases.sed" <<EOF
s#$module/core/tracing\\.Tracer#$module/internal/requests/tracer.Tracer#g
\\#^- \\./core/tracing\\.#s#\\([ *]\\)Tracer#\\1$module/internal/requests/tracer.Tracer#g
EOF
# Some released signatures have types of internal packages that have moved since. A program cannot
# import those, so it cannot depend on their paths.
while read -r old new; do
	echo "s#$module/internal/$old\\.#$module/internal/$new.#g"
done >>"$tmp/aliases.sed" <<EOF
common/expiry health/expiry
common/peer scaleout/peer
common/problem health/problem
common/relay standby/relay
common/roles scaleout
common/tracer requests/tracer
feature/importguard replication/importguard
feature/registry schemas/registry
feature/scaleout scaleout/active
feature/startuptopics topics/startuptopics
feature/traffic topics/traffic
EOF

"$tmp/apidiff" -m -w "$tmp/current" "$module"
status=0
for baseline in "$releases"/*/api.gz; do
	release=$(basename "$(dirname "$baseline")")
	gzip -d <"$baseline" >"$tmp/released"
	# apidiff lists the internal packages that it ignores on standard error, and
	# exits with 0 whether or not it finds changes.
	if ! changes=$("$tmp/apidiff" -m -incompatible "$tmp/released" "$tmp/current" 2>"$tmp/log"); then
		cat "$tmp/log" >&2
		exit 1
	fi
	changes=$(sed -f "$tmp/aliases.sed" -e 't renamed' -e b -e ':renamed' -e '/: changed from \(.*\) to \1$/d' <<<"$changes")
	if [ -n "$changes" ]; then
		printf 'The Go API is incompatible with release %s:\n%s\n' "$release" "$changes" >&2
		status=1
	else
		echo "The Go API is compatible with release $release."
	fi
done
exit $status
