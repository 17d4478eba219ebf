{{- /* Rejects invalid combinations of values. values.schema.json validates individual values. */}}
{{- $name := include "concord-hub.fullname" . }}
{{- $connected := include "concord-hub.isConnected" . }}

{{- if gt (len $name) 34 }}
  {{- fail (printf "The name %s has more than 34 characters, which is too long for the names that are derived from it. Choose a shorter release name, or set fullnameOverride" $name) }}
{{- end }}

{{- /* Hubs before 0.7.0 lack --listen-metrics, and a hub on a volume stops before its successor starts. */}}
{{- $version := regexFind "^v?0[.][1-6][.][0-9]+" (toString .Values.image.tag) }}
{{- if and $version (not .Values.image.digest) }}
  {{- fail (printf "image.tag names the version %s, which rejects the flags of this chart. Set it to a build of %s. To return to an earlier version, use helm rollback" $version .Chart.AppVersion) }}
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

{{- with include "concord-hub.backup" . | fromJson }}
  {{- $history := $.Values.history.s3 }}
  {{- if and (not .s3.bucket) (compact (values .s3)) }}
    {{- fail "backup.s3 has settings but no bucket, so the backups would go to a volume. Set backup.s3.bucket" }}
  {{- end }}
  {{- if and .s3.bucket .volume.existingClaim }}
    {{- fail "The backups cannot be both in backup.s3.bucket and on backup.volume.existingClaim. Remove one of them" }}
  {{- end }}
  {{- if and .claim $history.bucket }}
    {{- fail "Hubs with a bucket cannot share a volume for their backups. Set backup.s3.bucket" }}
  {{- end }}
  {{- if $history.bucket }}
    {{- if compact (values (omit .s3 "bucket" "prefix")) }}
      {{- fail "The hubs write backups with the region, endpoint and Secrets of history.s3. Set only bucket and prefix in backup.s3" }}
    {{- end }}
    {{- if hasPrefix (print (include "concord-hub.bucketUrl" $history) "/") (print (include "concord-hub.bucketUrl" .s3) "/") }}
      {{- fail "backup.s3 is inside the history. Choose another bucket, or a prefix outside history.s3.prefix" }}
    {{- end }}
  {{- end }}
  {{- if and (or .schedule .restore.from) (not $.Values.encryption.existingSecret) }}
    {{- fail (printf "No backup can be read without the encryption key, and a generated key is lost with the namespace. Save a copy outside of Kubernetes, and then set encryption.existingSecret to its Secret, by default %s-encryption. See \"Keep the key\" in docs/hub/kubernetes.md" $name) }}
  {{- end }}
  {{- if and .schedule $.Values.store.existingSecret (not .tokenSecret) }}
    {{- fail (printf "The chart cannot create the user for backups in the cluster of store.existingSecret. Create one that can write the key %sadmin, and set backup.tokenSecret" $.Values.store.prefix) }}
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

{{- $route := default (dict) .Values.httpRoute }}
{{- if and $route.create (not (and $route.host $route.parentRefs)) }}
  {{- fail "The route needs a host name and a Gateway. Set httpRoute.host and httpRoute.parentRefs" }}
{{- end }}
{{- if and $route.create .Values.tls.enabled .Values.tls.existingSecret (not $route.caConfigMap) (not (include "concord-hub.routesWithGke" .)) }}
  {{- fail "The Gateway must verify the certificate in tls.existingSecret. Set httpRoute.caConfigMap" }}
{{- end }}

{{- range $endpoint, $entry := .Values.endpoints }}
  {{- if and (not $.Values.allowAddresses) (regexMatch "^https?://([a-z0-9-]+|[a-z0-9.-]+\\.svc(\\.cluster\\.local)?)(:[0-9]+)?(/|$)" (toString $entry.url)) }}
    {{- fail (printf "endpoints.%s is inside the Kubernetes cluster, and the hub calls only public addresses by default. Add its host name to allowAddresses" $endpoint) }}
  {{- end }}
{{- end }}

{{- if not $connected }}
  {{- if not .Values.encryption.existingSecret }}
    {{- fail (printf "Without a connection to Kubernetes, as in helm template, --dry-run=client and Argo CD, every run would generate another encryption key. If the release exists or has data, it must keep its key: use --dry-run=server, or set encryption.existingSecret to its Secret, by default %s-encryption. Only for a new, empty hub, create a Secret whose encryption.key is the output of `openssl rand -base64 32`, and name that one" $name) }}
  {{- end }}
  {{- if and .Values.tls.enabled (not .Values.tls.existingSecret) }}
    {{- fail (printf "Without a connection to Kubernetes, as in helm template, --dry-run=client and Argo CD, every run would generate another certificate authority. Set tls.existingSecret. If the release exists, its Secret is %s-tls" $name) }}
  {{- end }}
{{- end }}
