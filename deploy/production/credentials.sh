#!/bin/sh
# Creates the certificates, first users and secrets of a deployment in the current directory:
#
#   credentials.sh kafka.example.com iggy.example.com kafka-1.example.com kafka-2.example.com
#
# The arguments are the name that all gateways share, the Iggy server's name, and each gateway's
# own name. Each host gets a directory with its files. Existing files are kept, so run it again to
# add a gateway, or after you delete a host's tls.crt to renew it. It needs kafka-gateway and openssl.
set -eu
[ $# -ge 3 ] || { echo "usage: $0 SHARED_NAME IGGY_HOST GATEWAY_HOST..." >&2; exit 2; }
for program in kafka-gateway openssl; do
	command -v $program >/dev/null || { echo "$0: $program is not on PATH" >&2; exit 1; }
done
shared=$1 iggy=$2
shift 2
umask 077

# request OPTION... creates a key, and a certificate or a request for one.
request() { openssl req -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes "$@"; }

# certificate HOST NAMES issues a server certificate that is valid for a year.
certificate() {
	mkdir -p "$1"
	[ ! -s "$1/tls.crt" ] || return 0
	printf 'subjectAltName=%s\nextendedKeyUsage=serverAuth\n' "$2" >tls.ext
	request -keyout "$1/tls.key" -out tls.csr -subj "/CN=$1"
	openssl x509 -req -in tls.csr -CA ca.crt -CAkey ca.key -CAcreateserial -days 365 -extfile tls.ext -out "$1/tls.crt"
	rm tls.ext tls.csr
}

[ -s ca.crt ] || request -x509 -days 3650 -keyout ca.key -out ca.crt -subj "/CN=Kafka gateway CA"
for secret in admin.password replicator.password gateways.secret; do
	[ -s $secret ] || openssl rand -base64 32 >$secret
done
if [ ! -s users ]; then
	kafka-gateway scram admin <admin.password >users.new
	kafka-gateway scram replicator <replicator.password >>users.new
	mv users.new users
fi

certificate "$iggy" "DNS:$iggy"
for host; do
	certificate "$host" "DNS:$host,DNS:$shared"
	cp ca.crt users gateways.secret "$host"
done
