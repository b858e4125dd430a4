# shellcheck shell=bash
# Stands in for the machines that the manual's commands reach through ssh; machines.py sources it.
# Each machine is a directory below machines/ that is named after its address. Its nodes are real processes.

sleep() { command sleep 0.1; }

ssh() ( # root@ADDRESS COMMAND...
    cd "machines/${1#root@}" || exit
    shift
    eval "$*"
)

scp() { # -q FILE... root@ADDRESS:PATH
    local target=${*: -1}
    target=${target#root@}
    cp "${@:2:$#-2}" "machines/${target%%:*}/${target#*:}"
}

stop_service() {
    [ -f pid ] || return 0
    flock -n log true || kill "$(cat pid)" || true # The node may have crashed.
    flock log true # The node holds this lock until it exits.
    rm pid
}

start_service() { # Like deploy/coordd.service, it gives the node copies of the files next to coordd.conf.
    local file
    rm -rf credentials
    mkdir credentials
    for file in etc/*; do install -m 600 "$file" "credentials/coordd_${file#etc/}"; done
    {
        flock 2
        env -i ./program serve --config etc/coordd.conf --data-dir lib/data </dev/null >&2 &
        echo $! >pid
    } 2>>log
}

systemctl() {
    case $* in
    "start coordd" | "enable --now coordd") start_service ;;
    "stop coordd" | "disable --now coordd") stop_service ;;
    "restart coordd") stop_service && start_service ;;
    *) return 1 ;;
    esac
}

apt() { # install OPTION... PACKAGE, where the package is a link to a program
    ln -sf "${*: -1}" program
    if [ -f pid ]; then systemctl restart coordd; fi # Like the package, it starts no node that was not running.
}
