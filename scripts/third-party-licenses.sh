#!/usr/bin/env bash
# Usage: scripts/third-party-licenses.sh
#
# Prints the licenses and notices that must accompany the gateway's binary for GOOS and GOARCH: those
# of Go, and of every module that is linked into it. A directory can have its own, for code from another
# project, so this searches each package's directory and those above it. A module without a license is an error.
set -euo pipefail
cd "$(dirname "$0")/.."
export LC_ALL=C CGO_ENABLED=0
shopt -s nullglob nocaseglob
go=${GO:-go}

# packages prints the module, the module's directory and the package's directory of each linked package.
packages() {
	"$go" list -deps -f '{{with .Module}}{{if not .Main}}{{.Path}}@{{.Version}}|{{.Dir}}|{{$.Dir}}{{end}}{{end}}' ./app/kafka-gateway
}

# with_parents adds a line for each directory between a package and its module.
with_parents() {
	while IFS='|' read -r module root directory; do
		echo "$module|$root|$root"
		while [[ $directory == "$root"/* ]]; do
			echo "$module|$root|$directory"
			directory=${directory%/*}
		done
	done
}

# print_file TITLE FILE
print_file() {
	printf '\n======== %s ========\n\n' "$1"
	cat "$2"
}

# print_directory NAME DIRECTORY
print_directory() {
	for file in "$2"/{*licen[cs]e,copying,copyright,notice,patents}*; do
		if [[ -f $file && $file != *.go && $file != *.sh ]]; then
			print_file "$1/${file##*/}" "$file"
		fi
	done
}

# print_go looks where Go's own archives, Homebrew and Debian put the license.
print_go() {
	local root version
	root=$("$go" env GOROOT)
	version=$("$go" env GOVERSION)
	for file in "$root/LICENSE" "$root/../LICENSE" "/usr/share/doc/golang-${root##*-}-go/copyright"; do
		if [ -f "$file" ]; then
			print_file "$version/LICENSE" "$file"
			return
		fi
	done
	echo "the Go installation in $root has no LICENSE; build with one from https://go.dev/dl" >&2
	exit 1
}

echo "kafka-gateway contains Go's standard library and the following modules, unmodified."
echo "To get the source code of a module, run: go mod download -json MODULE@VERSION"
print_go
packages | with_parents | sort -u | while IFS='|' read -r module root directory; do
	licenses=("$root"/{*licen[cs]e,copying}*)
	if [ ${#licenses[@]} -eq 0 ]; then
		echo "$module has no license file, so it may not be distributed" >&2
		exit 1
	fi
	print_directory "$module${directory#"$root"}" "$directory"
done
