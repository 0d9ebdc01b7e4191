#!/bin/sh
# Installs the programs that `make test-clients` needs and that are not on PATH yet, with
# apt-get (Debian 12 or later; through sudo unless run as root). On another system, install
# the programs listed below with its package manager. helm comes from conda-forge,
# if micromamba is on PATH.
#
# The tests are for Java 25, Maven 3.10, Node.js 26 and the Python of .python-version. Debian's
# packages may be older, so install those from their makers first.
#
# The client libraries need no root: on their first run the tests download the pinned
# versions with Maven, pip and npm into .cache.
set -eu

has() { command -v "$1" >/dev/null; }
packages=
need() { packages="$packages $*"; }

has cc      || need gcc libc6-dev         # confluent-kafka-go, which links librdkafka
has kcat    || need kcat
has haproxy || need haproxy               # deploy/haproxy
ls /usr/lib/*/libnss_wrapper.so >/dev/null 2>&1 || need libnss-wrapper  # host names for that test
has openssl || need openssl               # the commands in docs/tasks/certificates.md
has javac   || need default-jdk-headless  # Kafka's broker, tools, Java client and Streams; Spring, Spark and Flink
has mvn     || need maven
has initdb  || ls /usr/lib/postgresql/*/bin/initdb >/dev/null 2>&1 || need postgresql  # Debezium
has npm     || need nodejs npm            # kafkajs, @platformatic/kafka, axe-core
python3 -c 'import ensurepip' 2>/dev/null || need python3-venv  # docs/start/first-application.md
has chromium-headless-shell || has chromium || has chromium-browser || has google-chrome ||
	has google-chrome-stable || need chromium-headless-shell    # the console
# deploy/prometheus, in `make test-system`. Debian 12 and Ubuntu 24.04 have promtool in the server's package.
has promtool || if grep -qsE '^VERSION_ID="(12|24.04)"' /etc/os-release; then need prometheus; else need promtool; fi

sudo=
[ "$(id -u)" = 0 ] || sudo=sudo
# In the background, as in .ci/run, nobody could enter a password.
[ -t 0 ] || sudo=${sudo:+sudo --non-interactive}

# conda PROGRAM PACKAGE installs a program that needs no library of its package, if it can.
conda() {
	! has "$1" && has micromamba || return 0
	prefix=$(mktemp -d)
	micromamba create --quiet --yes --prefix "$prefix/env" --channel conda-forge "$2" &&
		$sudo install "$prefix/env/bin/$1" /usr/local/bin || true
	rm -rf "$prefix"
}

# deploy/helm, in `make test-system`. The chart's tests are skipped without it.
conda helm kubernetes-helm
has helm || echo "helm is not installed, so the tests of the chart will be skipped" >&2

python=python$(cat "$(dirname "$0")/../.python-version")
has "$python" || echo "$python is not installed, so the tests of the Python clients cannot run" >&2

[ -n "$packages" ] || exit 0
if ! has apt-get; then
	echo "apt-get not found; install the equivalents of these Debian packages:$packages" >&2
	exit 1
fi
echo "installing:$packages"
$sudo apt-get update -qq
# shellcheck disable=SC2086 # one argument for each package
$sudo env DEBIAN_FRONTEND=noninteractive apt-get install -qq --yes --no-install-recommends $packages >/dev/null
