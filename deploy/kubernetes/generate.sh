#!/usr/bin/env bash
# generate.sh [DIRECTORY] writes the manifests in this folder, in open/ and in init/ from the Helm chart.
set -euo pipefail
here=$(dirname "${BASH_SOURCE[0]}")
output=${1:-$here}
secure=existingSecret=coordd-secure
open=existingSecret=coordd,tls=false,accessControl=false,settings.accept-access-gap=http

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

render_cluster() { # VALUES DIRECTORY
    render "$1" network.yaml nodes.yaml >"$2/coordd.yaml"
    # The claim gets no label, so that `kubectl delete pvc -l app=coordd` deletes the nodes' volumes but not the backups.
    render "$1" backup.yaml | sed '/^kind: PersistentVolumeClaim/,/^spec:/{/labels:/d; /app:/d;}' >"$2/backup.yaml"
}

mkdir -p "$output/init" "$output/open"
render_cluster $secure "$output"
render_cluster $open "$output/open"
# `kubectl apply` rejects an object without a fixed name, so this job needs no permit.
render "init=true,$secure" init.yaml |
    sed 's/^  name: coordd-init$/  generateName: coordd-init-/; s/command: .*/args: [init]/; /PERMITTED_UNTIL/d' >"$output/init/job.yaml"
