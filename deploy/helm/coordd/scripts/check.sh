#!/usr/bin/env bash
# Refuses a revision of the chart that would cost the running cluster its quorum, or whose rollout would stall.
name=$1 replicas=$2 secret_digest=$3 reused_volumes=$4 release=$5 max_level=$6

refuse() {
    echo "refused: $*. To skip this check, pass --no-hooks or set skipCheck=true."
    echo "Helm leaves a refused rollback pending, which blocks upgrades. To discard it, run:"
    echo "kubectl delete secret -l owner=helm,name=$release,status=pending-rollback"
    exit 1
}

if [ "$secret_digest" ] && [ -e /secret/cluster-secret ] &&
    [ "$(cat /secret/{cluster-secret,admin-token,peers.pem,clients.pem,peer.pem,tls.pem} | sha256sum)" != "$secret_digest  -" ]; then
    refuse "this revision would replace the secrets in use. Instead of a rollback past a rotation, upgrade with the earlier values." \
        "With Argo CD, annotate the Secret with argocd.argoproj.io/sync-options=Prune=false, and then set existingSecret=$name"
fi

# This job runs the revision's image. After 0.10, version 0.N needs level N - 1, which is that of the previous release.
floor=1
if [[ $(coordd version) =~ ^coordd\ 0\.([0-9]+) ]] && ((BASH_REMATCH[1] > 10)); then floor=$((BASH_REMATCH[1] - 1)); fi
ways="Upgrade to 0.$floor.0 first and remove settings.max-level, or stop all pods and start them on the new version without that setting:"
ways+=" see \"Upgrade from an older version\" in deploy/kubernetes/README.md"
if [[ $max_level =~ ^[0-9]+$ ]] && ((10#$max_level < floor)); then
    refuse "the new version does not start with settings.max-level=$max_level, because it needs level $floor. $ways"
fi

if ! members=$(timeout 20 coordd call cluster.get --field members); then
    ! getent hosts "$name-$replicas.$name-nodes" || refuse "the cluster does not respond, so $name-$replicas may still be a member"
    exit 0 # The change may be the first installation, or a repair.
fi

level=$(timeout 20 coordd call cluster.get --field level) || refuse "the cluster has stopped responding; repeat the command"
((${level:=1} >= floor)) ||
    refuse "the cluster has level $level, but an upgrade of one pod at a time needs level $floor. $ways"

staying=() leaving=()
for number in {0..6}; do
    [[ $members = *"\"name\":\"$name-$number\""* ]] || continue
    if ((number < replicas)); then staying+=("$name-$number"); else leaving+=("$name-$number"); fi
done
((${#leaving[@]} == 0)) ||
    refuse "replicas=$replicas would stop the members ${leaving[*]}. First remove each with: coordd call cluster.remove NAME"

stale=()
for volume in $reused_volumes; do
    [[ " ${staying[*]} " = *" ${volume#data-} "* ]] || stale+=("$volume")
done
((${#stale[@]} == 0)) || refuse "removed members cannot start from their old volumes. First run: kubectl delete pvc ${stale[*]}"

# Kubernetes restarts the last pod first, even while a different pod is down.
((${#staying[@]} > 2)) || exit 0
for _ in {1..5}; do
    result=$(timeout 10 coordd call cluster.can_stop "node=${staying[-1]}" --json)
    [[ $result = *'"can_stop":false'* ]] || exit 0
    [[ $result != *"still be reconnecting"* ]] || exit 0 # The quorum is safe, and the pod's preStop hook waits for the clients.
    sleep 2
done
refuse "restarting ${staying[-1]} would lose the quorum: $result"
