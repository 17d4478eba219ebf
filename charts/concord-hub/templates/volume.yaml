{{- with .Values.history }}
{{- if not (or .s3.bucket .volume.existingClaim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  {{- include "concord-hub.metadata" (dict "root" $ "name" (include "concord-hub.claim" $) "keep" true) | nindent 2 }}
spec:
  accessModes: [ReadWriteOnce]
  {{- with .volume.storageClassName }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests:
      storage: {{ .volume.size }}
{{- end }}
{{- end }}
