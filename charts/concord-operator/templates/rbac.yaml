{{- if .Values.rbac.create }}
{{- $root := . }}
{{- if .Values.watchNamespaces }}
{{- range .Values.watchNamespaces }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "concord-operator.fullname" $root }}-clusters
  namespace: {{ . }}
  labels:
    {{- include "concord-operator.labels" $root | nindent 4 }}
rules:
  {{- include "concord-operator.namespaceRules" $root | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "concord-operator.fullname" $root }}-clusters
  namespace: {{ . }}
  labels:
    {{- include "concord-operator.labels" $root | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "concord-operator.fullname" $root }}-clusters
subjects:
  - kind: ServiceAccount
    name: {{ include "concord-operator.serviceAccountName" $root }}
    namespace: {{ $root.Release.Namespace }}
---
{{- end }}
{{- else }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "concord-operator.fullname" . }}
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
rules:
  {{- include "concord-operator.namespaceRules" . | nindent 2 }}
  {{- include "concord-operator.clusterRules" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: {{ include "concord-operator.fullname" . }}
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: {{ include "concord-operator.fullname" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "concord-operator.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
---
{{- /* With --reuse-values, Helm omits the defaults of values that the installed chart lacks. */}}
{{- if dig "aggregateClusterRoles" true .Values.rbac }}
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "concord-operator.fullname" . }}-view
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-view: "true"
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  {{- include "concord-operator.viewRules" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: {{ include "concord-operator.fullname" . }}-edit
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
    rbac.authorization.k8s.io/aggregate-to-edit: "true"
    rbac.authorization.k8s.io/aggregate-to-admin: "true"
rules:
  {{- include "concord-operator.editRules" . | nindent 2 }}
---
{{- end }}
{{- end }}
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: {{ include "concord-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
rules:
  {{- include "concord-operator.ownRules" . | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: {{ include "concord-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: {{ include "concord-operator.fullname" . }}
subjects:
  - kind: ServiceAccount
    name: {{ include "concord-operator.serviceAccountName" . }}
    namespace: {{ .Release.Namespace }}
{{- end }}
