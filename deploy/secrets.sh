#!/usr/bin/env bash
# Creates the certificates and secrets of a cluster that uses TLS and access control:
#   secrets.sh DIR node NAME[,ADDRESS]...    writes DIR/NAME for each node; an ADDRESS is a host name or IP address
#   secrets.sh DIR client NAME...            writes DIR/clients/NAME for each client, whose identity is cert:NAME
# The first run creates two certificate authorities (CAs), the cluster secret and the admin token in DIR.
# Later runs keep those, so you can add nodes and clients, or renew their certificates, which last for one year.
set -euo pipefail
umask 077

usage() {
    sed -n '2,6s/^# //p' "$0" >&2
    exit 2
}

fail() {
    echo "secrets.sh: $*" >&2
    exit 1
}

quietly() { # Shows the output of a command only if it fails.
    local output
    output=$("$@" 2>&1) || fail "$1 $2 failed: $output"
}

new_key=(-newkey ec -pkeyopt ec_paramgen_curve:prime256v1 -nodes)

# The peers and the clients have separate CAs. With one CA, any client could join the cluster as a node.
create_ca() { # NAME
    [ ! -s "$1.pem" ] || return 0
    quietly openssl req -config /dev/null -x509 "${new_key[@]}" -days 3650 -subj "/CN=coordd $1 CA" \
        -addext basicConstraints=critical,CA:TRUE -addext keyUsage=critical,keyCertSign,cRLSign \
        -addext subjectKeyIdentifier=hash -keyout "$1.key" -out "$1.pem"
}

create_secret() { # FILE
    [ -s "$1" ] || head -c 32 /dev/urandom | base64 >"$1"
}

create_certificate() { # FILE-WITHOUT-SUFFIX CA COMMON-NAME USAGE ALTERNATIVE-NAMES
    [ -s "$2.key" ] || fail "$PWD/$2.key is missing, so no certificate can be signed"
    printf '%s\n' basicConstraints=critical,CA:FALSE keyUsage=critical,digitalSignature "extendedKeyUsage=$4" \
        subjectKeyIdentifier=hash authorityKeyIdentifier=keyid ${5:+"subjectAltName=$5"} >"$work/extensions"
    quietly openssl req -config /dev/null -new "${new_key[@]}" -subj "/CN=$3" -keyout "$work/key" -out "$work/request"
    quietly openssl x509 -req -in "$work/request" -CA "$2.pem" -CAkey "$2.key" -set_serial "0x$(openssl rand -hex 16)" \
        -days 365 -extfile "$work/extensions" -out "$work/certificate"
    mv "$work/key" "./$1.key"
    mv "$work/certificate" "./$1.pem"
}

create_node() { # NAME[,ADDRESS]...
    local name=${1%%,*} names='' address
    for address in ${1//,/ }; do
        if [[ $address =~ ^[0-9]+(\.[0-9]+){3}$ || $address = *:* ]]; then names+=,IP:$address; else names+=,DNS:$address; fi
    done
    mkdir -p "$name"
    create_certificate "$name/tls" clients "$name" serverAuth "DNS:localhost,IP:127.0.0.1$names"
    create_certificate "$name/peer" peers "$name" serverAuth,clientAuth "DNS:$name$names"
    cp clients.pem peers.pem cluster-secret admin-token "$name/"
    echo "$directory/$name"
}

create_client() { # NAME
    mkdir -p "clients/$1"
    create_certificate "clients/$1/client" clients "$1" clientAuth ''
    cp clients.pem "clients/$1/"
    echo "$directory/clients/$1"
}

[ $# -ge 3 ] || usage
directory=$1 kind=$2 name='[A-Za-z0-9_][A-Za-z0-9_.-]{0,62}'
shift 2
case $kind in
node) pattern="^$name(,[A-Za-z0-9_.:-]+)*\$" ;;
client) pattern="^$name\$" ;;
*) usage ;;
esac
for argument; do
    [[ $argument =~ $pattern ]] || fail "invalid $kind '$argument': a name has up to 63 letters, digits, dots, dashes and underscores"
    [[ $kind = client || ${argument%%,*} != clients ]] || fail "a node cannot have the name 'clients'"
done
command -v openssl >/dev/null || fail "openssl is missing; install the package openssl"

mkdir -p -- "$directory"
CDPATH='' cd -- "$directory"
work=$(mktemp -d "$PWD/.new.XXXXXX")
trap 'rm -rf "$work"' EXIT
create_ca clients
create_ca peers
create_secret cluster-secret
create_secret admin-token
for argument; do
    if [ "$kind" = node ]; then create_node "$argument"; else create_client "$argument"; fi
done
