# shellcheck shell=bash
# Extends machines.sh for the crash drill. Each machine runs its own version, and can also act as a container or a pod.

coordd() { ./program "$@"; }

# shellcheck disable=SC2029 # The arguments must expand here.
on_all() { for number in 1 2 3; do ssh "127.1.0.$number" "$@"; done; }

start_with() { on_all "echo 'suspend = ${1#COORDD_SUSPEND=}' >>etc/coordd.conf; start_service"; }

docker() (
    shift 3 # compose -f FILE
    case $* in
    "stop n1 n2 n3") on_all stop_service ;;
    "up -d") start_with "$(cat deploy/.env)" ;;
    "run --rm -T --no-deps --entrypoint bash "*) cd "machines/127.1.0.${7#n}/lib/data" && bash "${@:8}" ;;
    "run --rm -T --no-deps "*) cd "machines/127.1.0.${5#n}" && COORDD_DATA_DIR=lib/data coordd "${@:6}" ;;
    *) exit 1 ;;
    esac
)

kubectl() (
    case $* in
    *.spec.replicas*) echo 3 ;;
    *initContainers*) echo maintenance ;;
    "get configmap"*) [ ! -f state ] || cat state ;;
    "create configmap"* | "patch configmap"*) grep -oE 'stopped|unfinished' <<<"$*" >state ;;
    "delete configmap"*) rm state ;;
    "delete pod"*) on_all stop_service ;;
    "set env statefulset/coordd -c coordd "*) echo "$6" >variables ;;
    wait*) start_with "$(cat variables)" ;;
    exec*) # coordd-0 is the third machine.
        cd "machines/127.1.0.$(((${2#coordd-} + 2) % 3 + 1))" || exit
        [ "$3" = -ic ] || exec </dev/null
        ln -sf program coordd
        shift 5
        PATH=$PWD:$PATH "${@//\/data/lib/data}"
        ;;
    *) exit 1 ;;
    esac
)

export -f kubectl on_all start_with ssh start_service stop_service
