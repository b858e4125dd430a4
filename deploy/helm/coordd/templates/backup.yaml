{{- if .Values.backup.enabled }}
{{- $name := include "coordd.name" . }}
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "coordd.metadata" (list . "-backups" (include "coordd.keep" . | fromYaml)) }}
spec: {{ include "coordd.claim" .Values.backup.storage }}
---
apiVersion: batch/v1
kind: CronJob
{{ include "coordd.metadata" (list . "-backup" dict) }}
spec:
  schedule: {{ quote .Values.backup.schedule }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      activeDeadlineSeconds: 21600
      template: # The pod lacks the labels of the nodes, so that the Services and the disruption budget ignore it.
        {{- include "coordd.podMetadata" (list . dict dict) | indent 8 }}
        spec:
          {{- include "coordd.pod" . | nindent 10 }}
          restartPolicy: Never
          containers:
            - name: backup
              {{- include "coordd.container" (.Values.backup.image | default .Values.image) | nindent 14 }}
              workingDir: /tmp
              {{- $validates := ternary .Values.backup.validate (empty .Values.backup.image) (kindIs "bool" .Values.backup.validate) }}
              args: [backup, /backups, {{ if $validates }}--validate, {{ end }}--keep, {{ int .Values.backup.keep | quote }}{{ with .Values.backup.pipe }}, --pipe, {{ replace "$" "$$" . | toJson }}{{ end }}]
              env:
                - {name: COORDD_ENDPOINTS, value: "{{ include "coordd.scheme" . }}://{{ $name }}:7400"}
                {{- include "coordd.credentials" . | indent 16 }}
                {{- with .Values.backup.env }}{{ toYaml . | nindent 16 }}{{ end }}
              {{- with .Values.backup.envFrom }}
              envFrom: {{ toJson . }}
              {{- end }}
              resources: {{ with .Values.backup.resources }}{{ toJson . }}{{ else }}{requests: {cpu: 100m, memory: 64Mi}, limits: {memory: 1Gi}}{{ end }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
                - {name: tmp, mountPath: /tmp}
                {{- if or .Values.tls .Values.accessControl }}
                - {name: client, mountPath: /etc/coordd, readOnly: true}
                {{- end }}
          volumes:
            - {name: backups, persistentVolumeClaim: {claimName: {{ $name }}-backups}}
            - {name: tmp, emptyDir: {}}
            {{- if or .Values.tls .Values.accessControl }}
            {{- include "coordd.clientVolume" (list . (.Values.backup.tokenSecret | default "")) | nindent 12 }}
            {{- end }}
{{- end }}
