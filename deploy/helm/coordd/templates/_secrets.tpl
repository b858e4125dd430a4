{{- define "coordd.secret" }}{{ .Values.existingSecret | default (include "coordd.name" .) | quote }}{{ end }}

{{/* The certificates name the pods of the largest cluster, so that it can grow. */}}
{{- define "coordd.certificateNames" -}}
{{- $name := include "coordd.name" . }}{{ $pods := list }}
{{- $hosts := print (include "coordd.hosts" .) ",localhost" }}
{{- range until 7 }}
  {{- $pods = append $pods (printf "%s-%d" $name .) }}
  {{- $hosts = print $hosts "," (include "coordd.dnsNames" (list $ (printf "%s-%d.%s-nodes" $name . $name))) }}
{{- end }}
{{- toJson (dict "tls" (splitList "," $hosts) "peer" $pods) }}
{{- end }}

{{/* The existing or new content of the generated Secret. It is kept in .Values, so that all templates see the same one. */}}
{{- define "coordd.secretData" -}}
{{- if not .Values.secretData }}
  {{- $name := include "coordd.name" . }}
  {{- $data := (lookup "v1" "Secret" .Release.Namespace $name).data }}
  {{- if not $data }}
    {{- $names := include "coordd.certificateNames" . | fromJson }}
    {{- $clients := genCA "coordd clients CA" 3650 }}
    {{- $peers := genCA "coordd peers CA" 3650 }}
    {{- $tls := genSignedCert $name (list "127.0.0.1" "::1") $names.tls 3650 $clients }}
    {{- $peer := genSignedCert $name nil $names.peer 3650 $peers }}
    {{- $data = dict "cluster-secret" (randAlphaNum 43) "admin-token" (randAlphaNum 43) }}
    {{- $_ := merge $data (dict "clients.pem" $clients.Cert "tls.pem" $tls.Cert "tls.key" $tls.Key) }}
    {{- $_ := merge $data (dict "peers.pem" $peers.Cert "peer.pem" $peer.Cert "peer.key" $peer.Key) }}
    {{- range $file, $content := $data }}{{ $_ := set $data $file (b64enc $content) }}{{ end }}
  {{- end }}
  {{- if not (get $data "metrics-token") }}{{ $_ := set $data "metrics-token" (randAlphaNum 43 | b64enc) }}{{ end }}
  {{- $_ := set .Values "secretData" $data }}
{{- end }}
{{- toJson .Values.secretData }}
{{- end }}

{{/* The Secret and the key of the CA that clients trust. */}}
{{- define "coordd.ca" -}}
{{- if .Values.certManager }}{name: {{ include "coordd.name" . }}-tls, key: ca.crt}
{{- else }}{name: {{ include "coordd.secret" . }}, key: clients.pem}{{ end }}
{{- end }}

{{- define "coordd.nodeVolume" -}}
- name: secret
{{- if .Values.certManager }}
  projected:
    defaultMode: 0440
    sources:
      - secret:
          name: {{ include "coordd.secret" . }}
          optional: true
          items:
            {{- range list "cluster-secret" "cluster-secret.next" "admin-token" "admin-token.next" "metrics-token" }}
            - {key: {{ . }}, path: {{ . }}}
            {{- end }}
      {{- range $port, $ca := dict "tls" "clients.pem" "peer" "peers.pem" }}
      - secret:
          name: {{ include "coordd.name" $ }}-{{ $port }}
          items: [{key: tls.crt, path: {{ $port }}.pem}, {key: tls.key, path: {{ $port }}.key}, {key: ca.crt, path: {{ $ca }}}]
      {{- end }}
{{- else }}
  secret: {secretName: {{ include "coordd.secret" . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{/* The CA and the token of a job. Takes the context, and the name of a Secret whose token replaces the admin token. */}}
{{- define "coordd.clientVolume" -}}
{{- $ca := include "coordd.ca" (first .) | fromYaml -}}
- name: client
  projected:
    defaultMode: 0440
    sources:
      - secret: {name: {{ quote $ca.name }}, optional: true, items: [{key: {{ $ca.key }}, path: clients.pem}]}
      {{- with last . }}
      - secret: {name: {{ quote . }}, items: [{key: token, path: admin-token}]}
      {{- else }}
      - secret: {name: {{ include "coordd.secret" (first .) }}, optional: true, items: [{key: admin-token, path: admin-token}]}
      {{- end }}
{{- end }}

{{/* The variables with which client commands authenticate. */}}
{{- define "coordd.credentials" -}}
{{- if .Values.tls }}
- {name: COORDD_CA, value: /etc/coordd/clients.pem}
{{- end }}
{{- if .Values.accessControl }}
- {name: COORDD_TOKEN_FILE, value: /etc/coordd/admin-token}
{{- end }}
{{- end }}
