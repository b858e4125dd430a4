{{- /* Most storage classes bind a claim only when a pod uses it, and `helm install --wait` waits until all claims are bound. */}}
{{- $claim := print (include "coordd.name" .) "-backups" }}
{{- if and .Values.backup.enabled (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim | dig "status" "phase" "" | ne "Bound") }}
{{- /* A job is immutable, so each rendering that differs needs a different name. */}}
{{- $suffix := list .Chart.Version .Values | toJson | sha256sum | trunc 8 | print "-bind-" }}
apiVersion: batch/v1
kind: Job
{{ include "coordd.metadata" (list . $suffix dict) }}
spec:
  template:
    {{- include "coordd.jobPodMetadata" . | indent 4 }}
    spec:
      {{- include "coordd.pod" . | nindent 6 }}
      restartPolicy: Never
      containers:
        - name: bind
          {{- include "coordd.container" .Values.image | nindent 10 }}
          workingDir: /
          args: [version]
          resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: 1, memory: 256Mi}}
          volumeMounts: [{name: backups, mountPath: /backups}]
      volumes: [{name: backups, persistentVolumeClaim: {claimName: {{ $claim }}}}]
{{- end }}
