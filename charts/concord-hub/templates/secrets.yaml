{{- if not .Values.encryption.existingSecret }}
{{- $name := include "concord-hub.keySecret" . }}
{{- $key := dig "data" "encryption.key" "" (lookup "v1" "Secret" .Release.Namespace $name) }}
{{- if and (not $key) (lookup "apps/v1" "Deployment" .Release.Namespace (include "concord-hub.fullname" .)) }}
  {{- fail (printf "The Secret %s is missing, and a new key could not decrypt the history. Restore the key into a Secret, and set encryption.existingSecret" $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  {{- include "concord-hub.metadata" (dict "root" . "name" $name "keep" true) | nindent 2 }}
immutable: true
data:
  encryption.key: {{ default (randBytes 32 | b64enc) $key | quote }}
{{- end }}
{{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
{{- $name := include "concord-hub.fullname" . }}
{{- $data := (lookup "v1" "Secret" .Release.Namespace (include "concord-hub.tlsSecret" .)).data }}
{{- if not $data }}
  {{- $host := include "concord-hub.serviceHost" . }}
  {{- $hosts := list $name (trimSuffix ".svc" $host) $host (printf "%s.cluster.local" $host) "localhost" }}
  {{- $ca := genCA (printf "%s-ca" $name) 3650 }}
  {{- $leaf := genSignedCert $name (list "127.0.0.1" "::1") $hosts 3650 $ca }}
  {{- $data = dict "ca.crt" (b64enc $ca.Cert) "tls.crt" (b64enc $leaf.Cert) "tls.key" (b64enc $leaf.Key) }}
{{- end }}
---
apiVersion: v1
kind: Secret
metadata:
  {{- include "concord-hub.metadata" (dict "root" . "name" (include "concord-hub.tlsSecret" .)) | nindent 2 }}
type: kubernetes.io/tls
data:
  {{- toYaml $data | nindent 2 }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "concord-hub.metadata" (dict "root" . "name" (printf "%s-ca" $name)) | nindent 2 }}
data:
  ca.crt: {{ index $data "ca.crt" | b64dec | quote }}
{{- end }}
