{{- if .Values.metrics.service.create }}
apiVersion: v1
kind: Service
metadata:
  name: {{ include "concord-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
    {{- with .Values.metrics.service.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
  {{- with .Values.metrics.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  selector:
    {{- include "concord-operator.selectorLabels" . | nindent 4 }}
  ports:
    - name: metrics
      port: 9568
      targetPort: metrics
      protocol: TCP
{{- end }}
{{- if .Values.metrics.serviceMonitor.create }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "concord-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
    {{- with .Values.metrics.serviceMonitor.labels }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
spec:
  selector:
    matchLabels:
      {{- include "concord-operator.selectorLabels" . | nindent 6 }}
  endpoints:
    - port: metrics
      # Without this, `namespace` would be the operator's namespace instead of the cluster's.
      honorLabels: true
      interval: {{ .Values.metrics.serviceMonitor.interval }}
{{- end }}
