{{- $name := include "coordd.name" . }}
{{- $labels := include "coordd.labels" . }}
{{- $scheme := include "coordd.scheme" . }}
{{- $host := printf "$(COORDD_NAME).%s-nodes.%s.svc" $name .Release.Namespace }}
{{- $members := list }}
{{- range until (int .Values.replicas) }}
  {{- $members = append $members (printf "%s-%d=%s-%d.%s-nodes:7401" $name . $name . $name) }}
{{- end }}
{{- $hosts := print (include "coordd.hosts" .) "," (include "coordd.dnsNames" (list . (printf "$(COORDD_NAME).%s-nodes" $name))) }}
{{- /* A node advertises its IP address, because DNS caches keep the previous one. The brackets suit both IP versions. */}}
{{- $settings := dict "peer-listen" ":7401" "advertise-peer" "[$(POD_IP)]:7401" "initial-cluster" (join "," $members) "hosts" $hosts }}
{{- if pick .Values.settings "initial-cluster" "peer-listen" }}{{ $_ := unset $settings "advertise-peer" }}{{ end }}
{{- range compact (list "cluster-secret" (ternary "admin-token" "" .Values.accessControl)) }}
  {{- $_ := set $settings (print . "-file") (print "/etc/coordd/" .) }}
  {{- if not (hasKey $.Values.settings (print . "-file")) }}{{ $_ := set $settings (print "second-" . "-file") (print "/etc/coordd/" . ".next") }}{{ end }}
{{- end }}
{{- if not .Values.existingSecret }}{{ $_ := set $settings "metrics-token-file" "/etc/coordd/metrics-token" }}{{ end }}
{{- if .Values.tls }}
  {{- $files := dict "tls-cert" "tls.pem" "tls-key" "tls.key" "tls-client-ca" "clients.pem" "peer-cert" "peer.pem" "peer-key" "peer.key" "peer-ca" "peers.pem" }}
  {{- range $setting, $file := $files }}{{ $_ := set $settings $setting (print "/etc/coordd/" $file) }}{{ end }}
{{- end }}
{{- if .Values.zookeeper }}{{ $_ := merge $settings (dict "zookeeper-listen" ":2181") }}{{ end }}
{{- if .Values.etcd }}{{ $_ := merge $settings (dict "etcd-listen" ":2379" "etcd-advertise" (printf "%s://%s:2379" $scheme $host)) }}{{ end }}
{{- with .Values.label }}{{ $_ := set $settings "label" (replace "$" "$$" .) }}{{ end }}
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "coordd.metadata" (list . "" dict) }}
spec:
  selector: {matchLabels: {{ $labels }}}
  maxUnavailable: 1
---
apiVersion: apps/v1
kind: StatefulSet
{{ include "coordd.metadata" (list . "" dict) }}
spec:
  serviceName: {{ $name }}-nodes
  replicas: {{ .Values.replicas }}
  minReadySeconds: {{ hasKey .Values "minReadySeconds" | ternary .Values.minReadySeconds 35 }}
  podManagementPolicy: Parallel # The first start needs all nodes.
  selector: {matchLabels: {{ $labels }}}
  template:
    {{- include "coordd.podMetadata" (list . (fromYaml $labels) (dict "kubectl.kubernetes.io/default-container" "coordd")) | indent 4 }}
    spec:
      {{- include "coordd.pod" . | nindent 6 }}
      terminationGracePeriodSeconds: 60
      {{- include "coordd.placement" . | nindent 6 }}
      initContainers:
        - name: maintenance # After `operate.sh stop`, the pod waits here, with its volume mounted and unused.
          {{- include "coordd.container" .Values.image | nindent 10 }}
          command: [sh, -c, '[ -z "$STATE" ] || { trap "exit 1" TERM; sleep infinity & wait; exit 1; }']
          env: [{name: STATE, valueFrom: {configMapKeyRef: {name: {{ $name }}-maintenance, key: state, optional: true}}}]
          resources: {{ toJson .Values.resources }}
          volumeMounts: [{name: data, mountPath: /data}]
      containers:
        - name: coordd
          {{- include "coordd.container" .Values.image | nindent 10 }}
          env:
            - {name: COORDD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: POD_IP, valueFrom: {fieldRef: {fieldPath: status.podIP}}}
            - {name: COORDD_ENDPOINTS, value: "{{ $scheme }}://localhost:7400"}
            {{- include "coordd.credentials" . | indent 12 }}
            {{- range $setting, $value := mergeOverwrite $settings .Values.settings }}
            {{- if toString $value }}
            - name: {{ print "COORDD_" $setting | upper | replace "-" "_" | quote }}
              value: {{ kindIs "string" $value | ternary $value (toJson $value) | quote }}
            {{- end }}
            {{- end }}
          ports:
            - {name: api, containerPort: 7400}
            - {name: peers, containerPort: 7401}
            {{- if .Values.etcd }}
            - {name: etcd, containerPort: 2379}
            {{- end }}
            {{- if .Values.zookeeper }}
            - {name: zookeeper, containerPort: 2181}
            {{- end }}
          resources: {{ toJson .Values.resources }}
          resizePolicy: [{resourceName: memory, restartPolicy: RestartContainer}] # A node reads its memory limit at startup.
          # A node verifies its data before it listens, so it gets a day to start.
          startupProbe: {httpGet: {path: /livez, port: api}, periodSeconds: 2, timeoutSeconds: 5, failureThreshold: 43200}
          readinessProbe: {httpGet: {path: /readyz, port: api}, periodSeconds: 5, timeoutSeconds: 5}
          livenessProbe: {httpGet: {path: /livez, port: api}, periodSeconds: 10, timeoutSeconds: 5, failureThreshold: 6}
          {{- if gt (int .Values.replicas) 1 }}
          lifecycle:
            preStop:
              exec:
                command:
                  - bash
                  - -c
                  - |
                    {{- .Files.Get "scripts/pre-stop.sh" | trim | nindent 20 }}
          {{- end }}
          volumeMounts: [{name: data, mountPath: /data}, {name: secret, mountPath: /etc/coordd, readOnly: true}]
      volumes: {{- include "coordd.nodeVolume" . | nindent 8 }}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec: {{ include "coordd.claim" .Values.storage }}
