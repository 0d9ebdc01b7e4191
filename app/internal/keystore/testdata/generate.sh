#!/bin/sh
# Recreates the stores in this directory. Their keys protect nothing.
set -eu
cd "$(dirname "$0")"
rm -f ./*.p12 ./*.jks ./*.jceks
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT

issue() { # NAME [options of openssl req]
	name=$1 && shift
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 36500 -subj "/CN=$name" \
		-keyout "$work/$name.key" -out "$work/$name.pem" "$@"
}
issue ca
issue other
issue alice -CA "$work/ca.pem" -CAkey "$work/ca.key" -addext basicConstraints=CA:FALSE
cat "$work/other.pem" "$work/ca.pem" >"$work/both.pem"
cp "$work/ca.pem" ca.pem

export_p12() { openssl pkcs12 -export -passout pass:secret "$@"; }
export_p12 -name alice -in "$work/alice.pem" -inkey "$work/alice.key" -certfile "$work/both.pem" -out openssl-key.p12
export_p12 -legacy -in "$work/alice.pem" -inkey "$work/alice.key" -certfile "$work/ca.pem" -out openssl-legacy-key.p12
export_p12 -nokeys -in ca.pem -out openssl-unmarked.p12

trust() { keytool -importcert -noprompt -alias ca -file ca.pem -keystore "$1" -storetype "$2" -storepass "${3:-secret}"; }
trust trust.p12 PKCS12
trust trust.jks JKS
trust trust.jceks JCEKS
LC_ALL=C.UTF-8 trust latin1.jks JKS sécret

convert() { keytool -importkeystore -srckeystore openssl-key.p12 -srcstorepass secret -srcalias alice -deststorepass secret "$@"; }
convert -destkeystore key.jks -deststoretype JKS -destkeypass keysecret
convert -destkeystore both.p12 -deststoretype PKCS12
trust both.p12 PKCS12
cp key.jks two-keys.jks
convert -destkeystore two-keys.jks -deststoretype JKS -destalias second
cp both.p12 two-keys.p12
convert -destkeystore two-keys.p12 -deststoretype PKCS12 -destalias second

cp openssl-legacy-key.p12 key-and-other.p12
keytool -importcert -noprompt -alias other -file "$work/other.pem" -keystore key-and-other.p12 -storepass secret
export_p12 -name alice -in "$work/alice.pem" -inkey "$work/alice.key" -out leaf-and-ca.p12
trust leaf-and-ca.p12 PKCS12

export_p12 -legacy -keypbe PBE-SHA1-2DES -in "$work/alice.pem" -inkey "$work/alice.key" -out openssl-2des-key.p12

# keytool cannot give a key in a PKCS12 store a password of its own, but Java's API can.
cat >"$work/Rekey.java" <<'END'
class Rekey {
	public static void main(String[] args) throws Exception {
		var password = "secret".toCharArray();
		var store = java.security.KeyStore.getInstance(new java.io.File("openssl-key.p12"), password);
		store.setKeyEntry("alice", store.getKey("alice", password), "another".toCharArray(), store.getCertificateChain("alice"));
		store.store(new java.io.FileOutputStream("own-key-password.p12"), password);
	}
}
END
java "$work/Rekey.java"
