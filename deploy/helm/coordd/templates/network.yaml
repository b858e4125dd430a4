{{- $name := include "coordd.name" . }}
{{- $labels := include "coordd.labels" . }}
apiVersion: v1
kind: Service
{{ include "coordd.metadata" (list . "" .Values.serviceAnnotations) }}
spec:
  {{- with .Values.ipFamilyPolicy }}
  ipFamilyPolicy: {{ . }}
  {{- end }}
  selector: {{ $labels }}
  ports: [{name: api, port: 7400}{{ if .Values.etcd }}, {name: etcd, port: 2379}{{ end }}{{ if .Values.zookeeper }}, {name: zookeeper, port: 2181}{{ end }}]
---
# The nodes find each other by these names before they are ready.
apiVersion: v1
kind: Service
{{ include "coordd.metadata" (list . "-nodes" dict) }}
spec:
  selector: {{ $labels }}
  clusterIP: None
  publishNotReadyAddresses: true
  ports: [{name: peers, port: 7401}, {name: metrics, port: 7400}]
{{- if .Values.networkPolicy }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "coordd.metadata" (list . "" dict) }}
spec:
  podSelector: {matchLabels: {{ $labels }}}
  policyTypes: [Ingress]
  ingress:
    - from: [{podSelector: {}}, {namespaceSelector: {matchLabels: {coordd-clients: "true"}}}]
      ports: [{port: 7400}{{ if .Values.etcd }}, {port: 2379}{{ end }}{{ if .Values.zookeeper }}, {port: 2181}{{ end }}]
    - from: [{podSelector: {matchLabels: {{ $labels }}}}]
      ports: [{port: 7401}]
{{- end }}
