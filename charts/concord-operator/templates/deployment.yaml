apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "concord-operator.fullname" . }}
  namespace: {{ .Release.Namespace }}
  labels:
    {{- include "concord-operator.labels" . | nindent 4 }}
spec:
  replicas: {{ .Values.replicaCount }}
  {{- with .Values.strategy }}
  strategy:
    {{- toYaml . | nindent 4 }}
  {{- end }}
  selector:
    matchLabels:
      {{- include "concord-operator.selectorLabels" . | nindent 6 }}
  template:
    metadata:
      labels:
        {{- with .Values.podLabels }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
        {{- include "concord-operator.selectorLabels" . | nindent 8 }}
        app.kubernetes.io/component: operator
        app.kubernetes.io/part-of: concord
      annotations:
        {{- $scraped := dict "prometheus.io/scrape" "true" "prometheus.io/port" "9568" "prometheus.io/path" "/metrics" }}
        {{- toYaml (mergeOverwrite $scraped (default (dict) .Values.podAnnotations)) | nindent 8 }}
    spec:
      serviceAccountName: {{ include "concord-operator.serviceAccountName" . }}
      {{- with .Values.imagePullSecrets }}
      imagePullSecrets:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.priorityClassName }}
      priorityClassName: {{ . }}
      {{- end }}
      securityContext:
        {{- toYaml .Values.podSecurityContext | nindent 8 }}
      containers:
        - name: operator
          image: {{ include "concord-operator.image" . | quote }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [concord, operator]
          args:
            - --leader-election={{ .Values.leaderElection.enabled }}
            - --leader-election-name={{ include "concord-operator.fullname" . }}
            - --cluster-domain={{ .Values.clusterDomain }}
            - --concurrency={{ .Values.concurrency }}
            - --log-level={{ .Values.logging.level }}
            {{- with .Values.tracing }}
            {{- if .endpoint }}
            - --otlp-endpoint={{ .endpoint }}
            - --distributed-tracing-sampling-rate={{ int .samplingRate }}
            {{- end }}
            {{- end }}
            {{- with .Values.watchNamespaces }}
            - --watch-namespaces={{ join "," . }}
            {{- end }}
            {{- with .Values.extraArgs }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          env:
            - name: POD_NAME
              valueFrom:
                fieldRef:
                  fieldPath: metadata.name
            - name: POD_NAMESPACE
              valueFrom:
                fieldRef:
                  fieldPath: metadata.namespace
            {{- with .Values.extraEnv }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - name: metrics
              containerPort: 9568
              protocol: TCP
          livenessProbe:
            httpGet:
              path: /healthz
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
            failureThreshold: 6
          readinessProbe:
            httpGet:
              path: /readyz
              port: metrics
            periodSeconds: 10
            timeoutSeconds: 5
          resources:
            {{- toYaml .Values.resources | nindent 12 }}
          securityContext:
            {{- toYaml .Values.securityContext | nindent 12 }}
          volumeMounts:
            - name: tmp
              mountPath: /tmp
            {{- with .Values.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        - name: tmp
          emptyDir: {}
        {{- with .Values.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.nodeSelector }}
      nodeSelector:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      tolerations:
        {{- $own := list }}
        {{- $toleratesAll := false }}
        {{- range .Values.tolerations }}
        {{- $own = append $own .key }}
        {{- if and (not .key) (eq (default "NoExecute" .effect) "NoExecute") }}{{ $toleratesAll = true }}{{ end }}
        {{- end }}
        {{- range list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" }}
        {{- if not (or $toleratesAll (has . $own)) }}
        - key: {{ . }}
          operator: Exists
          effect: NoExecute
          tolerationSeconds: 30
        {{- end }}
        {{- end }}
        {{- with .Values.tolerations }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
      {{- with .Values.affinity }}
      affinity:
        {{- toYaml . | nindent 8 }}
      {{- end }}
      {{- with .Values.topologySpreadConstraints }}
      topologySpreadConstraints:
        {{- toYaml . | nindent 8 }}
      {{- end }}
