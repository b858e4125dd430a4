{{- if include "coordd.createsCluster" . }}
{{- /* The job is not a hook, because `helm install --wait` runs its hooks only before the pods exist or after they are ready. */}}
{{- $name := include "coordd.name" . }}
apiVersion: batch/v1
kind: Job
{{ include "coordd.metadata" (list . "-init" dict) }}
spec:
  activeDeadlineSeconds: 3600 # A pod that starts much later could meet nodes that have lost their data.
  backoffLimit: 20
  template:
    {{- include "coordd.jobPodMetadata" . | indent 4 }}
    spec:
      {{- include "coordd.pod" . | nindent 6 }}
      restartPolicy: OnFailure
      containers:
        - name: init
          {{- include "coordd.container" .Values.image | nindent 10 }}
          workingDir: /
          command: [bash, -c, '((EPOCHSECONDS >= PERMITTED_UNTIL)) || exec coordd init; echo "only the installation may create a cluster"']
          env:
            - {name: PERMITTED_UNTIL, valueFrom: {configMapKeyRef: {name: {{ $name }}-init, key: until, optional: true}}}
            - {name: COORDD_ENDPOINTS, value: "{{ include "coordd.scheme" . }}://{{ $name }}-0.{{ $name }}-nodes:7400"}
            {{- include "coordd.credentials" . | indent 12 }}
          resources: {requests: {cpu: 100m, memory: 64Mi}, limits: {cpu: 1, memory: 256Mi}}
      {{- if or .Values.tls .Values.accessControl }}
          volumeMounts: [{name: client, mountPath: /etc/coordd, readOnly: true}]
      volumes:
        {{- include "coordd.clientVolume" (list . "") | nindent 8 }}
      {{- end }}
{{- end }}
