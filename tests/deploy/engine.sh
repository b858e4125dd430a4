#!/usr/bin/env bash
# A Docker engine that leaves the machine's own network and mounts alone:
#   engine.sh up build   in the machine's network, without a bridge: to build images, which need packages
#   engine.sh up         in a network of its own without a way out: to run containers
#   engine.sh base ROOT  imports a system that bare.sh created as debian:bookworm-slim
#   engine.sh in CMD...  runs a command there, where the published ports are
#   engine.sh down       ends it; images and volumes stay in ENGINE_DIR
# Needs root and the `deploy` packages of deploy/packages.txt.
set -euo pipefail

here=$(cd "$(dirname "${BASH_SOURCE[0]}")" && pwd)
: "${ENGINE_DIR:?must name a directory for images and volumes}"
export DOCKER_HOST=unix://$ENGINE_DIR/docker.sock
names=10.254.0.1 # where dnsmasq answers

inside() {
    # shellcheck disable=SC2016 # the inner shell's
    nsenter -t "$(cat "$ENGINE_DIR/holder.pid")" -m -n sh -c 'cd "$1" && shift && exec "$@"' sh "$PWD" "$@"
}

background() { # a log, then a command
    local log=$ENGINE_DIR/$1.log
    shift
    setsid "$@" </dev/null >"$log" 2>&1 &
}

up() {
    local network=(--net) options=(--dns "$names")
    if [ "${1:-}" = build ]; then
        network=()
        options=(--bridge=none --iptables=false --ip-forward=false --ip-masq=false)
    fi
    mkdir -p "$ENGINE_DIR"
    background holder unshare --mount "${network[@]}" --propagation private sleep infinity
    echo $! >"$ENGINE_DIR/holder.pid"
    until [ "$(readlink "/proc/$!/ns/mnt")" != "$(readlink /proc/self/ns/mnt)" ]; do sleep 0.02; done
    if [ "${1:-}" != build ]; then
        inside ip link set lo up
        inside ip address add "$names/32" dev lo
        # Says at once that a name is unknown. Without it, such a look-up lasts until it is given up.
        background dnsmasq nsenter -t "$!" -m -n dnsmasq -k --no-resolv --no-hosts --listen-address="$names" --bind-interfaces \
            --local=/#/ --user=root --pid-file="$ENGINE_DIR/dnsmasq.pid"
    fi
    if dockerd --help | grep -q -e --oom-score-adjust; then options+=(--oom-score-adjust=0); fi # newer ones leave it alone
    background dockerd nsenter -t "$(cat "$ENGINE_DIR/holder.pid")" -m -n dockerd --data-root "$ENGINE_DIR/data" \
        --exec-root "$ENGINE_DIR/exec" --pidfile "$ENGINE_DIR/dockerd.pid" -H "$DOCKER_HOST" \
        --add-runtime "clamped=$here/runc_clamped.py" --default-runtime clamped "${options[@]}"
    for _ in $(seq 100); do
        if curl -s -o "$ENGINE_DIR/ping" --unix-socket "$ENGINE_DIR/docker.sock" http://engine/_ping; then return; fi
        sleep 0.1
    done
    tail -n 5 "$ENGINE_DIR/dockerd.log" >&2
    echo "engine.sh: the engine did not start" >&2
    exit 1
}

end() { # the process of that file, and waits until it is gone
    local pid
    pid=$(cat "$ENGINE_DIR/$1.pid" 2>/dev/null) || return 0
    kill "$pid" 2>/dev/null || true
    for _ in $(seq 300); do
        if ! [ -e "/proc/$pid" ] || grep -q '^State:.Z' "/proc/$pid/status" 2>/dev/null; then break; fi
        sleep 0.05
    done
    rm -f "$ENGINE_DIR/$1.pid"
}

base() {
    tar -C "$1" --numeric-owner -c . | inside /usr/bin/docker import -c 'CMD ["bash"]' - debian:bookworm-slim
}

case ${1:-} in
up) up "${2:-}" ;;
base) base "$2" ;;
in) shift; inside "$@" ;;
down) for process in dockerd dnsmasq holder; do end "$process"; done ;;
*) sed -n '2,8s/^# //p' "$0" >&2; exit 2 ;;
esac
