{{- /* These values would make the nodes refuse to start, or reject Prometheus. Failing here leaves the running pods alone. */}}
{{- $settings := dict }}
{{- range $setting, $value := .Values.settings }}{{ $_ := set $settings (lower $setting | replace "_" "-") (toString $value) }}{{ end }}
{{- $hasToken := or .Values.accessControl (get $settings "admin-token-file") }}
{{- if not (or $hasToken (get $settings "accept-access-gap") (eq (get $settings "tls-client-auth") "required")) }}
  {{- $ports := list "http" (and .Values.etcd "etcd") (and .Values.zookeeper "zookeeper") | compact | join "\\," }}
  {{- fail (printf "with accessControl=false, every client that reaches a node has full access, even to data that etcd's users or ZooKeeper's ACLs protect. Set accessControl=true after your clients have tokens, or accept that with --set 'settings.accept-access-gap=%s'" $ports) }}
{{- end }}
{{- if and $hasToken .Values.existingSecret .Values.monitoring.serviceMonitor (not .Values.monitoring.tokenSecret) }}
  {{- $name := include "coordd.name" . }}
  {{- fail (printf "with access control, Prometheus needs a token, and with existingSecret the chart generates none. Add --set monitoring.tokenSecret=%s-metrics, and create that Secret while the cluster is running: bash deploy/kubernetes/operate.sh -n %s %s metrics-token %s-metrics" $name .Release.Namespace $name $name) }}
{{- end }}
