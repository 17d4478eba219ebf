{{/*
Returns JSON with `file`, the hub's configuration file, and `secrets`, the keys that it reads from each Secret. Every
secretKeyRef becomes the path at which the Deployment mounts that key.
*/}}
{{- define "concord-hub.config" -}}
{{- $file := deepCopy (dict "accounts" (default (dict) .Values.accounts) "endpoints" (default (dict) .Values.endpoints)) }}
{{- range $file.endpoints }}
  {{- if not .conversations }}{{ $_ := unset . "conversations" }}{{ end }}
{{- end }}
{{- $secrets := dict }}
{{- range $section, $entries := $file }}
  {{- range $name, $entry := $entries }}
    {{- range $fields := list $entry (default (dict) $entry.headers) }}
      {{- range $field, $value := $fields }}
        {{- if and (kindIs "map" $value) (hasKey $value "secretKeyRef") }}
          {{- $ref := $value.secretKeyRef }}
          {{- $_ := set $fields $field (dict "file" (printf "/etc/concord/secrets/%s/%s" $ref.name $ref.key)) }}
          {{- $_ := set $secrets $ref.name (append (dig $ref.name (list) $secrets) $ref.key | uniq) }}
        {{- else if and (kindIs "string" $value) (has (lower $field) (list "token" "secret" "appsecret" "verifytoken" "authorization")) }}
          {{- fail (printf "%s.%s has its %s in plain text, which would be stored in a ConfigMap. Put it into a Secret, and write {secretKeyRef: {name: <Secret>, key: <key>}}" $section $name $field) }}
        {{- end }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- toJson (dict "file" $file "secrets" $secrets) }}
{{- end }}
