{{/* The name always contains "coordd", because the alerts select their Prometheus jobs by that word. */}}
{{- define "coordd.name" -}}
{{- $name := ternary .Release.Name (print "coordd-" .Release.Name) (contains "coordd" .Release.Name) -}}
{{- if gt (len $name) 45 }}{{ fail (print "the name " $name " exceeds 45 characters; choose a shorter release name") }}{{ end -}}
{{- $name -}}
{{- end }}

{{- define "coordd.labels" -}}
{app.kubernetes.io/name: coordd, app.kubernetes.io/instance: {{ quote .Release.Name }}}
{{- end }}

{{/* Takes the context, the suffix of the object's name, and its annotations. */}}
{{- define "coordd.metadata" -}}
{{- $top := first . -}}
metadata:
  name: {{ include "coordd.name" $top }}{{ index . 1 }}
  labels: {{- merge (include "coordd.labels" $top | fromYaml) ($top.Values.commonLabels | default dict) | toYaml | nindent 4 }}
  {{- with merge dict (last . | default dict) ($top.Values.commonAnnotations | default dict) }}
  annotations: {{ toJson . }}
  {{- end }}
{{- end }}

{{/* Takes the context, and the pod's labels and annotations. */}}
{{- define "coordd.podMetadata" -}}
{{- $values := (first .).Values }}{{ $metadata := dict }}
{{- with merge (index . 1) ($values.podLabels | default dict) ($values.commonLabels | default dict) }}{{ $_ := set $metadata "labels" . }}{{ end }}
{{- with merge (last .) ($values.podAnnotations | default dict) }}{{ $_ := set $metadata "annotations" . }}{{ end }}
{{- with $metadata }}
metadata: {{- toYaml . | nindent 2 }}
{{- end }}
{{- end }}

{{- define "coordd.keep" }}{helm.sh/resource-policy: keep, argocd.argoproj.io/sync-options: "Prune=false,Delete=false"}{{ end }}

{{/* A service mesh's sidecar would keep a job from finishing. */}}
{{- define "coordd.jobPodMetadata" -}}
{{- include "coordd.podMetadata" (list . dict (dict "sidecar.istio.io/inject" "false" "linkerd.io/inject" "disabled")) }}
{{- end }}

{{/* Not empty if this run creates the cluster. By default, only the installation that generates the secrets does. */}}
{{- define "coordd.createsCluster" -}}
{{- $name := include "coordd.name" . }}
{{- if not .Release.IsInstall }}
{{- else if kindIs "bool" .Values.init }}{{ ternary "yes" "" .Values.init }}
{{- else if or .Values.existingSecret .Values.settings.join }}
{{- else if lookup "v1" "Secret" .Release.Namespace $name }}
{{- else if lookup "v1" "PersistentVolumeClaim" .Release.Namespace (print "data-" $name "-0") }}
{{- else }}yes{{ end }}
{{- end }}

{{- define "coordd.scheme" }}{{ ternary "https" "http" .Values.tls }}{{ end }}

{{/* Takes the context and a name in its namespace. Returns all forms of that name, separated by commas. */}}
{{- define "coordd.dnsNames" -}}
{{- $long := print (last .) "." (first .).Release.Namespace -}}
{{ last . }},{{ $long }},{{ $long }}.svc,{{ $long }}.svc.{{ (first .).Values.clusterDomain }}
{{- end }}

{{- define "coordd.hosts" -}}
{{- prepend .Values.hosts (include "coordd.dnsNames" (list . (include "coordd.name" .))) | join "," -}}
{{- end }}

{{- define "coordd.claim" -}}
{accessModes: [ReadWriteOnce], resources: {requests: {storage: {{ quote .size }}}}{{ with .className }}, storageClassName: {{ quote . }}{{ end }}}
{{- end }}

{{- define "coordd.pod" -}}
automountServiceAccountToken: false
enableServiceLinks: false
{{- $context := dict "runAsNonRoot" true "seccompProfile" (dict "type" "RuntimeDefault") }}
{{- if not .Values.openshift }}{{ $_ := merge $context (dict "runAsUser" 7400 "runAsGroup" 7400 "fsGroup" 7400) }}{{ end }}
securityContext: {{ mergeOverwrite $context (.Values.podSecurityContext | default dict) | toJson }}
{{- range $field, $value := pick .Values "imagePullSecrets" "nodeSelector" "tolerations" "priorityClassName" "serviceAccountName" }}
{{- if $value }}
{{ $field }}: {{ toJson $value }}
{{- end }}
{{- end }}
{{- end }}

{{/* Takes the image. */}}
{{- define "coordd.container" -}}
image: {{ quote . }}
securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}

{{/* Where the nodes run. */}}
{{- define "coordd.placement" -}}
{{- $selector := print "labelSelector: {matchLabels: " (include "coordd.labels" .) "}" -}}
affinity:
  {{- with .Values.affinity }}{{ toYaml . | nindent 2 }}{{ end }}
  {{- if not (hasKey (.Values.affinity | default dict) "podAntiAffinity") }}
  podAntiAffinity:
    preferredDuringSchedulingIgnoredDuringExecution:
      - {weight: 100, podAffinityTerm: {topologyKey: kubernetes.io/hostname, {{ $selector }}}}
      - {weight: 100, podAffinityTerm: {topologyKey: topology.kubernetes.io/zone, {{ $selector }}}}
  {{- end }}
{{- if .Values.topologySpreadConstraints }}
topologySpreadConstraints: {{ toJson .Values.topologySpreadConstraints }}
{{- else if eq (toString .Values.spread) "required" }}
topologySpreadConstraints:
  - {topologyKey: kubernetes.io/hostname, maxSkew: 1, whenUnsatisfiable: DoNotSchedule, nodeTaintsPolicy: Honor, {{ $selector }}}
  - {topologyKey: topology.kubernetes.io/zone, maxSkew: 1, whenUnsatisfiable: ScheduleAnyway, {{ $selector }}}
{{- end }}
{{- end }}
