{{- /*
A rollback to the first revision creates the job of init.yaml again, so that job needs this permit.
The installation grants it for an hour through a hook, which a rollback does not repeat.
The first upgrade adopts the object and revokes the permit. A rollback to the first revision then deletes the object.
*/}}
{{- if include "coordd.createsCluster" . }}
{{- $annotations := dict "helm.sh/hook" "pre-install" "meta.helm.sh/release-name" .Release.Name "meta.helm.sh/release-namespace" .Release.Namespace }}
{{- $metadata := (include "coordd.metadata" (list . "-init" $annotations) | fromYaml).metadata }}
{{- $_ := set $metadata.labels "app.kubernetes.io/managed-by" "Helm" }}
apiVersion: v1
kind: ConfigMap
metadata: {{ toJson $metadata }}
data: {until: {{ now | dateModify "1h" | unixEpoch | quote }}}
{{- else if .Release.IsUpgrade }}
apiVersion: v1
kind: ConfigMap
{{ include "coordd.metadata" (list . "-init" dict) }}
data: {until: "0"}
{{- end }}
