#!/usr/bin/env bash
# Runs gosec on the packages that have not passed it as they are now. gosec has no cache, so
# this script remembers their build IDs, which cover a package's source and its dependencies.
#
# Fix what gosec finds, or annotate the line with "#nosec RULE -- reason". These rules are off:
#   G104  unchecked errors: those of Close and of deadlines on error paths
#   G304  variable file names: they come from the operator's configuration and command line
#   G115  integer conversions, only in packages that handle numbers that are already validated. It stays
#         on where client input is parsed: internal/protocol/wire, core/guard, handlers and security.
# Test helpers, examples and bench are not scanned.
set -euo pipefail
cd "$(dirname "$0")/.."

go=${GO:-go}
cache=${XDG_CACHE_HOME:-$HOME/.cache}/kafka-gateway
# Another version or other rules change this file, and so start a new list.
passed=$cache/gosec-$(cksum <scripts/gosec.sh | cut -d ' ' -f 1)
mkdir -p "$cache"
touch "$passed"

# Each line has a build ID and a directory.
packages=$("$go" list -export -f '{{if .GoFiles}}{{.BuildID}} .{{slice .ImportPath (len .Module.Path)}}{{end}}' ./... |
	grep -Ev ' .*(bench|[a-z]test)')
pending=$(comm -23 <(sort <<<"$packages") <(sort -u "$passed"))
[ -n "$pending" ] || exit 0

# shellcheck disable=SC2046 # one argument for each directory
"$go" run github.com/securego/gosec/v2/cmd/gosec@v2.31.0 -quiet -nosec-require-rules -nosec-require-justification -exclude=G104,G304 \
	-exclude-rules='core/(record|backend|telemetry|topicconfig)/.*:G115;coordinator/.*:G115;internal/(transactions/host|storage/(offsetfile|watch))/.*:G115;(app|admin)/.*:G115' \
	$(cut -d ' ' -f 2 <<<"$pending")
echo "$pending" >>"$passed"
