#!/bin/sh
# Takes or releases one of the two slots that a host needs while it is down. See README.md.
set -eu
host=${REBOOT_HOST:-$(hostname)}

# Nothing renews the slot during a reboot, so it has the longest TTL. With on_conflict=takeover, a host that already has
# a slot gets that one again, so it needs no token from before the reboot.
take() {
    coordd call lock.acquire reboot mode=semaphore limit=2 ttl=1d owner="$host" on_conflict=takeover wait="$1" --field token
}

# Exit status 1 means that other hosts have both slots.
case ${1:-} in
take)
    until take 10m >/dev/null; do
        [ $? -eq 1 ] || exit 1
        sleep 1
    done
    ;;
release)
    if token=$(take 0s); then
        coordd call lock.release reboot token="$token" >/dev/null
    else
        [ $? -eq 1 ]
    fi
    ;;
*)
    echo "usage: slot.sh take|release" >&2
    exit 2
    ;;
esac
