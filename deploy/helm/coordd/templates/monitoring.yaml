{{- $name := include "coordd.name" . }}
{{- $metadata := (include "coordd.metadata" (list . "" dict) | fromYaml).metadata }}
{{- $_ := mergeOverwrite $metadata.labels .Values.monitoring.labels }}
{{- if .Values.monitoring.serviceMonitor }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{ toJson $metadata }}
spec:
  selector: {matchLabels: {{ include "coordd.labels" . }}}
  endpoints:
    - port: metrics
      scheme: {{ include "coordd.scheme" . }}
      # The alerts treat each job as one cluster.
      relabelings: [{action: replace, targetLabel: job, replacement: {{ .Release.Namespace }}/{{ $name }}}]
      {{- if .Values.tls }}
      tlsConfig: {serverName: {{ $name }}, ca: {secret: {{ include "coordd.ca" . }}}}
      {{- end }}
      {{- if .Values.monitoring.tokenSecret }}
      authorization: {credentials: {name: {{ quote .Values.monitoring.tokenSecret }}, key: token}}
      {{- else if not .Values.existingSecret }}
      authorization: {credentials: {name: {{ $name }}, key: metrics-token}}
      {{- end }}
{{- end }}
{{- with .Values.monitoring.rules }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{ toJson $metadata }}
spec: {{ nindent 2 . }}
{{- end }}
