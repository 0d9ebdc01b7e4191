#!/usr/bin/env bash
# Builds the release files in dist/: an archive for each platform, a Debian package for
# each Linux platform, and their checksums.
#
#   VERSION    the version to build; default: what `git describe` prints, or the latest release and the commit
#   PLATFORMS  default: linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64
#   DIST       the directory for the files; default: dist
set -euo pipefail
cd "$(dirname "$0")/.."
umask 022
export COPYFILE_DISABLE=1 # or the tar of macOS adds a file of attributes for each file

latest=$(sed -n 's/^const Latest = "\(.*\)"$/\1/p' internal/program/release/release.go)
version=${VERSION:-$(git describe --tags --match 'v[0-9]*' --dirty 2>/dev/null || echo "$latest+g$(git describe --always --dirty --exclude '*')")}
version=${version#v}
if [[ ! $version =~ ^[0-9]+\.[0-9]+\.[0-9]+([-+][0-9A-Za-z.+-]+)?$ ]]; then
	echo "VERSION must look like 1.2.3 or 1.2.3-rc.1, not \"$version\"" >&2
	exit 1
fi
# The packages of an untagged commit must sort after the latest release, and before the next. Their program prints the next.
printed=$version
if [ -z "${VERSION:-}" ] && ! git describe --tags --exact-match --match 'v[0-9]*' >/dev/null 2>&1; then
	next=$(sed -n 's/^const Next = "\(.*\)"$/\1/p' internal/program/release/release.go)
	printed=$next+devel.$(git describe --always --abbrev=8 --dirty --exclude '*')
fi

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
dist=${DIST:-dist}
mkdir -p "$dist"
rm -f "$dist"/kafka-gateway_* "$dist/SHA256SUMS"

# Every package has the manual, the pages that it links to, and the files that its steps use.
manual=$work/manual
mkdir "$manual"
{
	find . \( -name '.?*' -o -name testdata -o -name node_modules -o -path ./dist -o -path ./docs \) -prune -o -name '*.md' -print
	printf './%s\n' LICENSE config.example.yaml docs deploy scripts/repair-iggy-*.sh
} | tar -cf - -T - | tar -C "$manual" -xf -
chmod -R u+w,go=u-w "$manual"
# The source code is not in the packages, so a link to it becomes plain text. Code is left as it is.
find "$manual" -name '*.md' -exec perl -MFile::Basename -0777 -pi -e '
	s{```.*?```|`[^`]*`|\[((?:`[^`]*`|[^][`])*)\]\(([^)#:]+)(?:#[^)]*)?\)}{defined $2 && !-e dirname($ARGV) . "/$2" ? $1 : $&}gse' {} +

# put MODE DIRECTORY FILE... is install -D -t, which only GNU has.
put() {
	mkdir -p "$2"
	install -m "$1" "${@:3}" "$2"
}

# debian DIRECTORY ARCH builds a Debian package from an archive's directory.
debian() {
	local root=$work/deb-$2
	put 755 "$root/usr/bin" "$1/kafka-gateway"
	put 644 "$root/usr/lib/systemd/system" deploy/debian/*.service
	put 755 "$root/usr/lib/kafka-gateway" deploy/debian/service
	put 640 "$root/etc/kafka-gateway" deploy/debian/config.yaml
	# Minimal systems do not unpack /usr/share/doc, so the files that are run or copied are elsewhere.
	mkdir -p "$root/usr/share/doc" "$root/usr/share/kafka-gateway"
	cp -R "$manual" "$root/usr/share/doc/kafka-gateway"
	mv "$root"/usr/share/doc/kafka-gateway/{deploy,scripts} "$root/usr/share/kafka-gateway"
	ln -s ../../kafka-gateway/{deploy,scripts} "$root/usr/share/doc/kafka-gateway"
	# Minimal systems do keep a file with this name.
	cat LICENSE "$1/THIRD-PARTY-LICENSES" >"$root/usr/share/doc/kafka-gateway/copyright"
	put 755 "$root/DEBIAN" deploy/debian/{postinst,prerm,postrm}
	echo /etc/kafka-gateway/config.yaml >"$root/DEBIAN/conffiles"
	# Debian sorts 1.2.3~rc.1 before 1.2.3, and 1.2.3+4.gabcdef (four commits later) after it.
	local debian_version
	debian_version=$(sed -E 's/-([0-9]+-g[0-9a-f]+)/+\1/; s/^([0-9.]+)-/\1~/; s/-/./g' <<<"$version")
	sed "s/@VERSION@/$debian_version/; s/@ARCH@/$2/" deploy/debian/control >"$root/DEBIAN/control"
	dpkg-deb --root-owner-group -Zgzip --build "$root" "$dist/kafka-gateway_${version}_$2.deb" >/dev/null
}

# zip_directory NAME prints a ZIP archive of a directory in $work. It uses Perl, because many systems lack zip.
zip_directory() (
	cd "$work"
	find "$1" -type f | sort | perl -MIO::Compress::Zip=zip,\$ZipError -e 'chomp(@files = <STDIN>); zip(\@files => "archive.zip") or die $ZipError'
	cat archive.zip
)

for platform in ${PLATFORMS:-linux/amd64 linux/arm64 darwin/amd64 darwin/arm64 windows/amd64}; do
	os=${platform%/*} arch=${platform#*/}
	name=kafka-gateway_${version}_${os}_$arch
	program=kafka-gateway
	[ "$os" != windows ] || program+=.exe
	CGO_ENABLED=0 GOOS=$os GOARCH=$arch "${GO:-go}" build -trimpath -tags grpcnotrace \
		-ldflags "-s -w -X github.com/iggykafka/gateway/app.version=v$printed" \
		-o "$work/$name/$program" ./app/kafka-gateway
	cp -R "$manual/." "$work/$name"
	GOOS=$os GOARCH=$arch scripts/third-party-licenses.sh >"$work/$name/THIRD-PARTY-LICENSES"
	if [ "$os" = windows ]; then
		zip_directory "$name" >"$dist/$name.zip"
	else
		tar -C "$work" -czf "$dist/$name.tar.gz" "$name"
	fi
	if [ "$os" != linux ]; then
		continue
	elif command -v dpkg-deb >/dev/null; then
		debian "$work/$name" "$arch"
	else
		echo "not built: the Debian package for $arch needs dpkg-deb" >&2
	fi
done

cd "$dist"
if command -v sha256sum >/dev/null; then sha256sum kafka-gateway_*; else shasum -a 256 kafka-gateway_*; fi >SHA256SUMS
ls
