#!/usr/bin/env bash
# generate.sh [DIRECTORY] writes coordd.yaml, backup.yaml and the jobs in init/ from the Helm chart.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
output=${1:-$here}
plain=tls=false,accessControl=false,existingSecret=coordd

# The manifest works in any namespace. It keeps its released port name and labels, because a selector is immutable.
render() { # VALUES TEMPLATE...
    local values=$1
    shift
    echo "# Generated from the Helm chart by generate.sh. README.md explains how to use it."
    # shellcheck disable=SC2016 # Kubernetes expands $(NAMESPACE).
    helm template coordd "$here/../helm/coordd" --namespace any-namespace "${@/#/--show-only=templates/}" --set "image=coordd,$values" |
        sed -E -e 's/ +$//; /^(# Source:.*)?$/d; /helm\.sh/d; s/any-namespace/$(NAMESPACE)/g; s/(name|port): api\b/\1: http/' \
            -e '\|^ *app.kubernetes.io/instance|d; s|, app.kubernetes.io/instance: "coordd"||; s|app.kubernetes.io/name|app|' \
            -e 's/: "(coordd|COORDD_\w+)"/: \1/'
}

# `kubectl apply` rejects an object without a fixed name, so this job needs no permit.
render_init() { # VALUES
    render "init=true,$1" init.yaml | sed 's/^  name: coordd-init$/  generateName: coordd-init-/; s/command: .*/args: [init]/; /PERMITTED_UNTIL/d'
}

render $plain network.yaml nodes.yaml >"$output/coordd.yaml"
# The claim gets no label, so that `kubectl delete pvc -l app=coordd` deletes the nodes' volumes but not the backups.
render $plain backup.yaml | sed '/^kind: PersistentVolumeClaim/,/^spec:/{/labels:/d; /app:/d;}' >"$output/backup.yaml"
mkdir -p "$output/init"
render_init $plain >"$output/init/plain.yaml"
render_init existingSecret=coordd-secure >"$output/init/secure.yaml"
