apiVersion: v1
kind: ConfigMap
metadata:
  {{- include "concord-hub.metadata" (dict "root" .) | nindent 2 }}
data:
  hub.json: |
    {{- (include "concord-hub.config" . | fromJson).file | toPrettyJson | nindent 4 }}
