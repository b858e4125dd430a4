{{- /* Where the nodes would probably wait for `coordd init`, the operator must choose, because `--wait` would time out without a reason. */}}
{{- if not (or (kindIs "bool" .Values.init) .Values.settings.join (include "coordd.createsCluster" .)) }}
{{- $name := include "coordd.name" . }}{{ $namespace := .Release.Namespace }}
{{- $isRecent := gt (lookup "v1" "ConfigMap" $namespace (print $name "-init") | dig "data" "until" "0" | atoi) (now | unixEpoch | atoi) }}
{{- if .Release.IsInstall }}
  {{- $hasSecret := lookup "v1" "Secret" $namespace (.Values.existingSecret | default $name) }}
  {{- if or $isRecent (and $hasSecret (not (lookup "v1" "PersistentVolumeClaim" $namespace (print "data-" $name "-0")))) }}
    {{- fail "the secrets already exist, but the nodes may have no data. Add --set init=true to create an empty cluster if they have none, or --set init=false to let them wait for a restore" }}
  {{- end }}
{{- else if $isRecent }}
  {{- with lookup "batch/v1" "Job" $namespace (print $name "-init") }}
    {{- if not (dig "status" "succeeded" 0 .) }}
      {{- fail (print "the job " $name "-init has not created the cluster yet, and an upgrade would cancel it. Wait for it, or uninstall the chart and install it with --set init=true. To upgrade anyway, add --set init=false") }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
