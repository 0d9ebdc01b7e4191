#!/bin/sh
# Creates the certificates, first users and secrets of a deployment in the current directory:
#
#   credentials.sh kafka.example.com
#   credentials.sh kafka.example.com iggy.example.com kafka-1.example.com kafka-2.example.com
#   credentials.sh --client alice
#   credentials.sh --names kafka kafka.default.svc.cluster.local localhost
#   credentials.sh --nodes 10.0.0.11 10.0.0.12 10.0.0.13
#
# The first form is for a single gateway. The second takes the name that all gateways share, the
# Iggy server's name, and each gateway's own name. The third adds a client certificate from the same
# CA. The fourth issues one certificate for all of its names, into a directory with the first.
# It is for Secrets, so it puts no copy of the users or the secret there. The fifth adds the nodes of
# an Iggy cluster, by their IP addresses, with the root password and the secret that they share.
# Each host or client gets a directory with its files. Existing files are kept, so run it again
# to add a gateway, or after you delete a tls.crt or ca.crt to renew it. A renewed CA keeps its key,
# so the other certificates stay valid. It needs kafka-gateway and openssl.
set -euf
case $#:${1-} in
2:--client | [2-9]:--names | ??:--names | [2-9]:--nodes) ;;
0: | 2:* | *:-*)
	echo "usage: $0 GATEWAY_HOST | SHARED_NAME IGGY_HOST GATEWAY_HOST... | --client USER | --names NAME... | --nodes IP_ADDRESS..." >&2
	exit 2
	;;
esac
for program in kafka-gateway openssl; do
	command -v $program >/dev/null || { echo "$0: $program is not on PATH" >&2; exit 1; }
done
umask 077

# sign KEY NAME EXTENSIONS OPTION... prints a certificate for a key, which it creates if it is missing.
# EXTENSIONS are separated by spaces. LibreSSL, the openssl of macOS, needs the curve's encoding and the
# digest spelled out, because Go rejects its defaults.
sign() {
	[ -s "$1" ] || openssl genpkey -algorithm EC -pkeyopt ec_paramgen_curve:P-256 -pkeyopt ec_param_enc:named_curve -out "$1"
	openssl req -new -sha256 -key "$1" -subj "/CN=$2" -out tls.csr
	printf '%s\n' subjectKeyIdentifier=hash $3 >tls.ext
	shift 3
	openssl x509 -req -sha256 -in tls.csr -extfile tls.ext "$@"
	rm tls.ext tls.csr
}

# certificate NAME EXTENSIONS issues a certificate that is valid for a year. The CA's follows it in the
# file, so that a gateway watches the expiry of both.
certificate() {
	mkdir -p "$1"
	if [ -s "$1/tls.crt" ]; then
		openssl x509 -in "$1/tls.crt" >tls.new
	else
		[ -s ca.key ] || { echo "$0: ca.key is needed to issue $1/tls.crt" >&2; exit 1; }
		rm -f "$1/tls.key"
		sign "$1/tls.key" "$1" "$2 authorityKeyIdentifier=keyid keyUsage=critical,digitalSignature" \
			-CA ca.crt -CAkey ca.key -CAcreateserial -days 365 >tls.new
	fi
	cat ca.crt >>tls.new
	mv tls.new "$1/tls.crt"
}

need_ca() {
	[ -s ca.crt ] || { echo "$0: ca.crt is missing; run this in the directory that has the CA" >&2; exit 1; }
}

# node_secrets creates secrets.env. A node could not join with new secrets, so they are created only for the first.
node_secrets() {
	[ ! -s secrets.env ] || return 0
	for copy in $(find . -mindepth 2 -maxdepth 2 -name secrets.env); do
		echo "$0: secrets.env is missing; copy $copy into this directory" >&2
		exit 1
	done
	password=$(openssl rand -hex 24)
	secret=$(openssl rand -hex 32)
	printf 'IGGY_ROOT_PASSWORD=%s\nIGGY_CLUSTER_AUTH_SHARED_SECRET=%s\n' "$password" "$secret" >secrets.env
}

if [ "$1" = --client ]; then
	need_ca
	certificate "$2" extendedKeyUsage=clientAuth
	exit
fi
if [ "$1" = --nodes ]; then
	shift
	for node; do
		case $node in
		*[!0-9a-fA-F.:]*) echo "$0: $node is not an IP address; Iggy's nodes know each other by no other name" >&2; exit 2 ;;
		esac
	done
	need_ca
	node_secrets
	for node; do
		certificate "$node" "extendedKeyUsage=serverAuth subjectAltName=IP:$node"
		cp ca.crt "$node"
		[ -e "$node/secrets.env" ] || cp secrets.env "$node"
	done
	exit
fi
form=$1 more=
if [ "$1" = --names ]; then
	host=$2
	shift 2
	for name; do more=$more,DNS:$name; done
	set -- "$host"
fi
shared=$1 iggy=${2-}
[ $# = 1 ] || shift 2

# Strict clients, such as Python from 3.13 on, reject a CA without these extensions.
if [ ! -s ca.crt ]; then
	for host in $iggy "$@"; do
		[ -s ca.key ] || [ ! -s "$host/tls.crt" ] || { echo "$0: ca.key is needed to renew the CA of $host/tls.crt" >&2; exit 1; }
	done
	sign ca.key "Kafka gateway CA" "basicConstraints=critical,CA:TRUE keyUsage=critical,keyCertSign,cRLSign" -signkey ca.key -days 3650 >ca.crt
fi
[ -s gateways.secret ] || openssl rand -base64 32 >gateways.secret
if [ ! -s users ]; then
	for password in admin.password replicator.password; do
		[ -s $password ] || openssl rand -base64 32 >$password
	done
	kafka-gateway scram admin <admin.password >users.new
	kafka-gateway scram replicator <replicator.password >>users.new
	mv users.new users
fi

server=extendedKeyUsage=serverAuth
[ -z "$iggy" ] || certificate "$iggy" "$server subjectAltName=DNS:$iggy"
for host; do
	certificate "$host" "$server subjectAltName=DNS:$host,DNS:$shared$more"
	cp ca.crt "$host"
done

[ "$form" != --names ] || exit 0

# A host's copy differs once a password or the secret has been changed. Either file may be the outdated
# one, so neither replaces the other, and a new host gets none. The hosts of earlier runs count too.
set +f
for file in users gateways.secret; do
	changed=
	for copy in ./*/"$file"; do
		if [ -f "$copy" ] && [ "$(cat "$copy")" != "$(cat $file)" ]; then
			changed=$copy
		fi
	done
	[ -z "$changed" ] || echo "$0: keeping $changed, although ./$file differs; copy the current file over the outdated one" >&2
	for host; do
		[ ! -e "$host/$file" ] || continue
		if [ -z "$changed" ]; then
			cp $file "$host"
		else
			echo "$0: not creating $host/$file, which could be outdated; if $host is a gateway, copy that file from a running one" >&2
		fi
	done
done
