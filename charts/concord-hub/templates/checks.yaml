{{- /* Rejects invalid combinations of values. values.schema.json validates individual values. */}}
{{- $name := include "concord-hub.fullname" . }}
{{- $connected := include "concord-hub.isConnected" . }}

{{- if gt (len $name) 34 }}
  {{- fail (printf "The name %s has more than 34 characters, which is too long for the names that are derived from it. Choose a shorter release name, or set fullnameOverride" $name) }}
{{- end }}

{{- with .Values.history }}
  {{- if not .s3.bucket }}
    {{- if or $.Values.autoscaling.enabled (gt (int $.Values.replicaCount) 1) }}
      {{- fail "Several hubs cannot share a history on a volume. Set history.s3.bucket, or use replicaCount 1 without autoscaling" }}
    {{- end }}
    {{- if compact (values .s3) }}
      {{- fail "history.s3 has settings but no bucket, so the history would go to a volume. Set history.s3.bucket" }}
    {{- end }}
  {{- else if .volume.existingClaim }}
    {{- fail "The history cannot be both in history.s3.bucket and on history.volume.existingClaim. Remove one of them" }}
  {{- end }}
{{- end }}

{{- with .Values.autoscaling }}
  {{- if and .enabled (gt (int .minReplicas) (int .maxReplicas)) }}
    {{- fail "autoscaling.minReplicas is greater than autoscaling.maxReplicas. Raise maxReplicas" }}
  {{- end }}
  {{- if and .enabled (not (dig "requests" "cpu" "" (default (dict) $.Values.resources))) }}
    {{- fail "Autoscaling needs a CPU request to compute utilization. Set resources.requests.cpu" }}
  {{- end }}
{{- end }}

{{- with .Values.store }}
  {{- if and .existingCluster .existingSecret }}
    {{- fail "store.existingCluster and store.existingSecret both name a cluster. Remove one of them" }}
  {{- end }}
  {{- if and .existingSecret (omit (default (dict) $.Values.users) "admin") }}
    {{- fail "The chart cannot create users in the cluster of store.existingSecret. Remove them from users, and create them in that cluster" }}
  {{- end }}
  {{- if and $connected (not .existingSecret) (not ($.Capabilities.APIVersions.Has "concord.io/v1alpha1/ConcordUser")) }}
    {{- fail "The Concord operator is not installed. Install the chart concord-operator first, or set store.existingSecret" }}
  {{- end }}
{{- end }}

{{- with .Values.kafka }}
  {{- $sasl := compact (values .sasl) }}
  {{- $files := or .tls.caSecret .tls.clientSecret }}
  {{- if and (not .brokers) (or .topic $sasl $files) }}
    {{- fail "kafka has settings but no brokers, so the journal would stay in Concord. Set kafka.brokers" }}
  {{- end }}
  {{- if and $sasl (lt (len $sasl) 3) }}
    {{- fail "kafka.sasl is incomplete. Set its mechanism, user and passwordSecret" }}
  {{- end }}
  {{- if and $files (not .tls.enabled) }}
    {{- fail "kafka.tls names a Secret but is turned off. Set kafka.tls.enabled to true" }}
  {{- end }}
{{- end }}

{{- if and .Values.ingress.create (not .Values.ingress.host) }}
  {{- fail "The Ingress needs a host name. Set ingress.host" }}
{{- end }}

{{- range $endpoint, $entry := .Values.endpoints }}
  {{- if and (not $.Values.allowAddresses) (regexMatch "^https?://([a-z0-9-]+|[a-z0-9.-]+\\.svc(\\.cluster\\.local)?)(:[0-9]+)?(/|$)" (toString $entry.url)) }}
    {{- fail (printf "endpoints.%s is inside the Kubernetes cluster, and the hub calls only public addresses by default. Add its host name to allowAddresses" $endpoint) }}
  {{- end }}
{{- end }}

{{- if not $connected }}
  {{- if not .Values.encryption.existingSecret }}
    {{- fail "Without a connection to Kubernetes, as in helm template and Argo CD, every run would generate another encryption key, and the history would become unreadable. Create a Secret whose encryption.key is the output of `openssl rand -base64 32`, and set encryption.existingSecret" }}
  {{- end }}
  {{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
    {{- fail "Without a connection to Kubernetes, as in helm template and Argo CD, every run would generate another certificate authority. Set tls.existingSecret" }}
  {{- end }}
{{- end }}
