#!/bin/sh
# Writes the test files to the current directory. It needs OpenSSL 3, keytool and the .NET SDK.
# The keys protect nothing.
set -eu
here=$(cd "$(dirname "$0")" && pwd)
out=$PWD
work=$(mktemp -d)
trap 'rm -r "$work"' EXIT
cd "$work"

issue() {
	name=$1
	shift
	openssl req -x509 -nodes -days 36500 -subj "/CN=$name" -keyout "$name.key" -out "$name.pem" "$@" 2>/dev/null
}
issue root -newkey ec -pkeyopt ec_paramgen_curve:P-256
issue issuer -newkey ec -pkeyopt ec_paramgen_curve:P-256 -CA root.pem -CAkey root.key
issue localhost -newkey rsa:2048 -CA issuer.pem -CAkey issuer.key \
	-addext basicConstraints=CA:FALSE -addext subjectAltName=DNS:localhost
cat root.pem issuer.pem >cas.pem
openssl x509 -in root.pem -outform der -out "$out/root.cer"
openssl crl2pkcs7 -nocrl -certfile cas.pem -outform der -out "$out/cas.p7b"

pfx() {
	name=$1
	shift
	openssl pkcs12 -export -in localhost.pem -inkey localhost.key -certfile cas.pem -out "$out/$name.pfx" "$@"
}
pfx openssl -passout 'pass:pä€密' -CSP 'Microsoft RSA SChannel Cryptographic Provider' -LMK -keyex -name sluice
pfx openssl-legacy -passout 'pass:pä€密' -legacy
pfx openssl-empty -passout pass:
pfx no-key -passout pass:secret -nokeys 2>/dev/null

keytool -importkeystore -noprompt -srckeystore "$out/openssl-empty.pfx" -srcstorepass '' \
	-destkeystore keytool.pfx -deststoretype pkcs12 -deststorepass secret -srcalias 1 -srckeypass '' -destkeypass secret
cp keytool.pfx "$out"
keytool -genkeypair -keystore keytool.pfx -storepass secret -alias second -keyalg EC -dname CN=second
cp keytool.pfx "$out/two-keys.pfx"

cp "$here/export.cs" .
dotnet run export.cs -- "$out"
