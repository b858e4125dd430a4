{{- if not .Values.skipCheck }}
{{- /* This is a hook because a rollback renders no templates, and only the cluster knows its members. */}}
{{- $name := include "coordd.name" . }}
{{- $digest := "" }}
{{- if not .Values.existingSecret }}
  {{- $data := include "coordd.secretData" . | fromJson }}
  {{- range list "cluster-secret" "admin-token" "peers.pem" "clients.pem" "peer.pem" "tls.pem" }}{{ $digest = print $digest (get $data . | b64dec) }}{{ end }}
  {{- $digest = sha256sum $digest }}
{{- end }}
{{- $reused := list }}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name }}
  {{- range untilStep (int .spec.replicas) (int $.Values.replicas) 1 }}
    {{- with lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name .) }}{{ $reused = append $reused .metadata.name }}{{ end }}
  {{- end }}
{{- end }}
{{- $maxLevel := "" }}
{{- range $setting, $value := .Values.settings }}
  {{- if eq (upper $setting | replace "-" "_") "MAX_LEVEL" }}{{ $maxLevel = toString $value }}{{ end }}
{{- end }}
{{- $hook := dict "helm.sh/hook" "pre-upgrade,pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" "helm.sh/hook-output-log-policy" "hook-failed" }}
{{- /* A job is immutable, so `kubectl apply` needs a different name for each rendering that differs. */}}
{{- $script := .Files.Get "scripts/check.sh" }}
{{- $suffix := list .Chart.Version $script .Values | toJson | sha256sum | trunc 8 | print "-check-" }}
apiVersion: batch/v1
kind: Job
{{ include "coordd.metadata" (list . $suffix $hook) }}
spec:
  backoffLimit: 0
  activeDeadlineSeconds: 280
  ttlSecondsAfterFinished: 86400
  template:
    {{- include "coordd.jobPodMetadata" . | indent 4 }}
    spec:
      {{- include "coordd.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: check
          {{- include "coordd.container" .Values.image | nindent 10 }}
          workingDir: /
          command: {{ toJson (list "bash" "-c" $script "check") }}
          args: {{ toJson (list $name (toString .Values.replicas) $digest (join " " $reused) .Release.Name $maxLevel) }}
          env:
            - {name: COORDD_ENDPOINTS, value: "{{ include "coordd.scheme" . }}://{{ $name }}:7400"}
            {{- include "coordd.credentials" . | indent 12 }}
          resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: 1, memory: 256Mi}}
          volumeMounts: [{name: client, mountPath: /etc/coordd, readOnly: true}, {name: secret, mountPath: /secret, readOnly: true}]
      volumes:
        {{- include "coordd.clientVolume" (list . "") | nindent 8 }}
        - {name: secret, secret: {secretName: {{ include "coordd.secret" . }}, defaultMode: 0440, optional: true}}
{{- end }}
