#!/usr/bin/env bash
# usage: operate.sh [-n NAMESPACE] STATEFULSET COMMAND
# Operates a coordd cluster from the Helm chart or the manifest, in kubectl's current context.
#   backups                 list the scheduled backups
#   download FILE [BACKUP]  save a scheduled backup (default: the newest) as FILE
#   stop                    stop all nodes, and keep their volumes mounted
#   restore FILE            replace the data of the stopped cluster with a backup or a snapshot of etcd
#   inspect                 print how far each stopped pod has applied the log
#   recover POD [OPTION]... rebuild the stopped cluster from one pod, with the options of coordd recover
#   move-away POD           stop one node, and move its data away; after start, it receives the data of the others
#   start                   start the nodes, and wait until they are ready
#   metrics-token SECRET    create a token that may only read the metrics, and store it in that Secret
#   secrets DIR [HOST]...   create CAs, certificates and secrets in DIR, or renew the certificates there
#   rotate accept|switch|finish DIR
#                           the three steps that replace the cluster's credentials with those in DIR
# shellcheck disable=SC2016 # The shell in the pod expands the quoted scripts.
set -euo pipefail
shopt -s inherit_errexit 2>/dev/null || true # bash 3 lacks it.
umask 077

usage() {
    sed -n '2,15s/^# //p' "$0" >&2
    exit 2
}

fail() {
    echo "operate.sh: $*" >&2
    exit 1
}

kube() { kubectl ${namespace:+"--namespace=$namespace"} "$@"; }
field() { kube get "$1" -o "jsonpath={$2}" "${@:3}"; }

await() { # DESCRIPTION COMMAND...
    local deadline=$((SECONDS + 600))
    echo "waiting until $1" >&2
    until "${@:2}" >"$work/output" 2>&1; do
        ((SECONDS < deadline)) || fail "timed out; you can repeat the command. $(cat "$work/output")"
        sleep 2
    done
}

find_pods() {
    local replicas number
    replicas=$(field "statefulset/$name" .spec.replicas)
    ((replicas > 0)) || fail "$name has no pods; scale it to its usual size"
    pods=()
    for ((number = 0; number < replicas; number++)); do pods+=("$name-$number"); done
}

# The backup volume gets a separate pod, because it may be in a different zone than any node.
with_backups() { # SCRIPT ARGUMENT...
    local idle='{"name": "backup", "command": ["sleep"], "args": ["infinity"]}'
    reader=$(kube create job "$name-read-$RANDOM" --from="cronjob/$name-backup" --dry-run=client -o json |
        kube patch --local -f - -o json -p '{"metadata": {"ownerReferences": null},
            "spec": {"template": {"spec": {"terminationGracePeriodSeconds": 1, "containers": ['"$idle"']}}}}' |
        kube create -f - -o name)
    await "the backup volume is mounted" kube exec "$reader" -c backup -- sh -c :
    kube exec "$reader" -c backup -- bash -ec "cd /backups; $1" backups "${@:2}"
}

download() { # FILE BACKUP
    [ ! -e "$1" ] || fail "$1 already exists"
    partial=$1.part
    # If an empty cluster was created after a loss of all data, its backup is the newest one.
    with_backups 'if [ -z "$1" ] && [ "$(ls -- *.backup | cut -d- -f2 | sort -u | wc -l)" -gt 1 ]; then
            { echo "the volume has backups of several clusters; add one of these names:"; ls -ltr -- *.backup; } >&2; exit 1
        fi
        file=${1:-$(ls -t -- *.backup | { read -r newest; echo "$newest"; })}; echo "$file" >&2; cat -- "$file"' "$2" >"$partial"
    mv -- "$partial" "$1"
}

# While this ConfigMap exists, new pods wait in their init container. Its state is "stopped" or "unfinished".
state() { field "configmap/$name-maintenance" .data.state --ignore-not-found; }
set_state() { kube patch "configmap/$name-maintenance" -p "{\"data\": {\"state\": \"$1\"}}" >/dev/null; }
offline() { kube exec "$1" -c maintenance -- "${@:2}"; }

stop() {
    local pod
    [[ $(field "statefulset/$name" '.spec.template.spec.initContainers[*].name') = *maintenance* ]] ||
        fail "$name has no maintenance container; first apply the current chart or manifest"
    [ "$(state)" ] || kube create configmap "$name-maintenance" --from-literal=state=stopped
    kube delete pod "${pods[@]}" --ignore-not-found --grace-period=5 --timeout=10m
    for pod in "${pods[@]}"; do await "$pod has mounted its volume" offline "$pod" sh -c :; done
}

start() {
    local current pod
    current=$(state)
    [ "$current" != unfinished ] || fail "a restore or recovery was interrupted; repeat it first"
    kube delete configmap "$name-maintenance" --ignore-not-found
    for pod in "${pods[@]}"; do kube delete pod --field-selector="metadata.name=$pod,status.phase=Pending"; done
    await "all pods are ready" kube wait --for=condition=Ready pod "${pods[@]}"
}

require_stopped() {
    local pod
    for pod in "${pods[@]}"; do offline "$pod" sh -c : 2>/dev/null || fail "$pod is not stopped; first run the command stop"; done
}

set_aside() { # POD. A node ignores names that start with a dot.
    offline "$1" sh -ec 'mkdir "$0"; rm -f /data/ballast
        find /data -mindepth 1 -maxdepth 1 \( ! -name ".*" -o -name .applied \) ! -name lost+found -exec mv -t "$0" {} +; sync -f /data' "$aside"
    echo "$1: the previous data is in $aside"
}

require_pod() { [[ " ${pods[*]} " = *" $1 "* ]] || fail "$1 is not one of the pods ${pods[*]}"; }

move_away() { # POD
    require_pod "$1"
    pods=("$1")
    stop
    set_aside "$1"
}

restore() { # FILE
    local pod
    [ -r "$1" ] || fail "cannot read $1"
    require_stopped
    kube exec -i "$name-0" -c maintenance -- sh -ec 'rm -rf /data/.restore; mkdir /data/.restore; cd /data/.restore
        cat >backup && coordd restore backup --data-dir data --name "$0" || { rm -rf /data/.restore; exit 1; }' "$name-0" <"$1" ||
        fail "the restore failed, and has changed no data"
    set_state unfinished
    for pod in "${pods[@]}"; do set_aside "$pod"; done
    offline "$name-0" sh -ec 'mv /data/.restore/data/* /data; rm -r /data/.restore; sync -f /data'
    set_state stopped
}

inspect() {
    local pod status=0
    require_stopped
    for pod in "${pods[@]}"; do offline "$pod" coordd recover --data-dir /data --inspect || status=1; done
    return "$status"
}

recover() { # POD OPTION...
    local pod before status flags=-c
    # These options succeed without a recovery, after which the other pods would lose their data.
    [[ " $* " != *" --inspect "* && " $* " != *" --help "* ]] || usage
    [[ $* != *--evidence* ]] || flags=-ic
    require_pod "$1"
    require_stopped
    before=$(state)
    set_state unfinished
    # The pod prints the status, because kubectl also exits with 1 if it loses the connection after the data has changed.
    status=$(kube exec "$1" "$flags" maintenance -- sh -c 'coordd recover --data-dir /data "$@" >&2; echo $?' sh "${@:2}")
    [[ $status != [12] ]] || set_state "$before"
    [ "$status" = 0 ] || fail "$1 was not recovered"
    for pod in "${pods[@]}"; do [ "$pod" = "$1" ] || set_aside "$pod"; done
    set_state stopped
}

# The policy and the token get the name of the Secret. Repeating the command replaces the token.
metrics_token() { # SECRET
    local call=(kube exec "$name-0" -c coordd -- coordd call)
    "${call[@]}" policy.put "$1" 'rules:=[{"path": "/metrics", "may": ["read"]}]' >/dev/null
    "${call[@]}" token.delete "$1" >/dev/null 2>&1 || true
    "${call[@]}" token.create "name=$1" "policies:=[\"$1\"]" --field token | tr -d '\n' >"$work/token"
    kube create secret generic "$1" --from-file="$work/token" --dry-run=client -o yaml | kube apply --server-side -f -
}

# Copies the files of the nodes' Secret to $work/secret.
read_secret() { # FLAG...
    local volume='.spec.template.spec.volumes[?(@.name=="secret")]' file content
    secret=secret/$(field "statefulset/$name" "$volume.secret.secretName}{$volume.projected.sources[0].secret.name")
    mkdir "$work/secret"
    kube get "$secret" "$@" -o 'go-template={{range $file, $content := .data}}{{println $file $content}}{{end}}' |
        while read -r file content; do base64 -d <<<"$content" >"$work/secret/$file"; done
}

secrets() { # DIR HOST...
    local space host exists hosts=("${@:2}" "$name"-{0..6})
    space=${namespace:-$(kubectl config view --minify -o 'jsonpath={..namespace}')}
    for host in "$name" "$name"-{0..6}."$name-nodes"; do hosts+=("$host" "$host.${space:-default}"{,.svc,.svc.cluster.local}); done
    exists=$(field "statefulset/$name" .metadata.name --ignore-not-found)
    [ -z "$exists" ] || read_secret --ignore-not-found
    if [ -e "$work/secret/tls.pem" ]; then # Clients may use any name in the current certificate.
        while read -r host; do hosts+=("${host#*:}"); done < <(
            openssl x509 -in "$work/secret/tls.pem" -noout -text | grep -oE '(DNS|IP Address):[^, ]+')
    fi
    bash "$(dirname "$0")/../secrets.sh" "$1" node "$name,$(printf '%s\n' "${hosts[@]}" | sort -u | paste -sd, -)"
}

# Writes $work/secret to the Secret, and waits until every node has reloaded it. SIGHUP also revokes the removed values.
deliver_secret() {
    local file pod data='' digest
    for file in "$work"/secret/*; do data+=",\"${file##*/}\": \"$(base64 <"$file" | tr -d '\n')\""; done
    echo "{\"data\": {${data#,}}}" >"$work/patch"
    kube patch "$secret" --type=merge --patch-file="$work/patch"
    kube annotate --overwrite pod "${pods[@]}" "coordd/rotated=$(date +%s)" >/dev/null # The kubelet then updates the files sooner.
    digest=$(cd "$work/secret" && cat "$@" | openssl dgst -sha256 -r)
    for pod in "${pods[@]}"; do
        await "$pod has the files" kube exec "$pod" -c coordd -- \
            bash -c 'cd /etc/coordd && [ "$(cat "$@" | sha256sum)" = "$0  -" ] && kill -HUP 1' "${digest%% *}" "$@"
    done
}

rotate() { # STEP DIR
    local new=$2/$name old=$work/secret file mounted files=()
    [[ $(field "statefulset/$name" '.spec.template.spec.containers[*].env[*].name') = *COORDD_SECOND_CLUSTER_SECRET_FILE* ]] ||
        fail "the nodes of $name read no second secret; first apply the current chart or manifest"
    read_secret
    mounted=$(field "statefulset/$name" '.spec.template.spec.volumes[?(@.name=="secret")].secret')
    # With cert-manager, the certificates come from other Secrets.
    for file in cluster-secret admin-token ${mounted:+clients.pem peers.pem tls.pem tls.key peer.pem peer.key}; do
        [ -e "$old/$file" ] || continue
        [ -s "$new/$file" ] || fail "$new/$file is missing; create it with the command secrets"
        files+=("$file")
        case $1:$file in
        accept:cluster-secret | accept:admin-token)
            cp "$new/$file" "$old/$file.next"
            files+=("$file.next")
            ;;
        accept:clients.pem | accept:peers.pem)
            contains "$old/$file" "$new/$file" || printf '\n%s\n' "$(cat "$new/$file")" >>"$old/$file"
            ;;
        accept:*) ;;
        *:tls.* | *:peer.*)
            [ "$1" = switch ] || cmp -s "$old/$file" "$new/$file" || fail "first run: rotate switch $2"
            cp "$new/$file" "$old/$file"
            ;;
        *)
            contains "$old/$file" "$new/$file" || cmp -s "$old/$file.next" "$new/$file" || fail "first run: rotate accept $2"
            [ "$1" = finish ] || continue
            cp "$new/$file" "$old/$file"
            [ ! -e "$old/$file.next" ] || echo >"$old/$file.next"
            ;;
        esac
    done
    deliver_secret "${files[@]}"
}

contains() { [[ $(cat "$1") = *"$(cat "$2")"* ]]; }

clean_up() {
    rm -rf -- "$work" ${partial:+"$partial"}
    [ -z "$reader" ] || kube delete "$reader" >/dev/null
}

namespace='' reader='' partial='' aside=/data/.before-$(date -u +%Y%m%dT%H%M%SZ)-$$
if [ "${1:-}" = -n ] && [ $# -ge 2 ]; then
    namespace=$2
    shift 2
fi
[ $# -ge 2 ] || usage
name=$1 command=$2
shift 2
work=$(mktemp -d)
trap clean_up EXIT
case $command:$#:${1:-} in
backups:0:) with_backups 'ls -ltr -- *.backup' ;;
download:[12]:*) download "$1" "${2:-}" ;;
metrics-token:1:*) metrics_token "$1" ;;
secrets:[1-9]*) secrets "$@" ;;
stop:0: | start:0: | restore:1:* | inspect:0: | recover:[1-9]* | move-away:1:* | rotate:2:accept | rotate:2:switch | rotate:2:finish)
    find_pods
    "${command/-/_}" "$@"
    ;;
*) usage ;;
esac
