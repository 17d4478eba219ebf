# Objects as people wrote them for 0.7.0. They stay as they are.
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: demo
spec: {}
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: demo-single
spec:
  replicas: 1
  storage:
    retentionPolicy:
      whenDeleted: Delete
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: production
spec:
  replicas: 3
  deletionProtection: true
  access: { mode: "Off" }
  image:
    repository: registry.example.com:5000/concord
    tag: 0.1.0
    digest: sha256:0123456789abcdef0123456789abcdef0123456789abcdef0123456789abcdef
    pullPolicy: IfNotPresent
    pullSecrets:
      - name: registry
  storage:
    size: 20Gi
    storageClassName: fast
    retentionPolicy:
      whenDeleted: Retain
      whenScaled: Delete
  resources:
    requests:
      cpu: "1"
      memory: 4Gi
    limits:
      cpu: 2
      memory: 4Gi
  scheduling:
    antiAffinity: Required
    priorityClassName: system-cluster-critical
    nodeSelector:
      disk: fast
    tolerations:
      - key: dedicated
        operator: Exists
    affinity:
      nodeAffinity:
        preferredDuringSchedulingIgnoredDuringExecution:
          - weight: 1
            preference:
              matchExpressions:
                - key: disk
                  operator: Exists
    topologySpreadConstraints:
      - maxSkew: 1
        topologyKey: topology.kubernetes.io/zone
        whenUnsatisfiable: DoNotSchedule
        labelSelector:
          matchLabels:
            concord.io/cluster: production
  tls:
    client:
      durationSeconds: 2592000
      renewBeforeSeconds: 86400
      caDurationSeconds: 31536000
      clientAuthentication: Optional
      extraSubjectAltNames:
        - concord.example.com
        - 10.0.0.1
    peer:
      durationSeconds: 2592000
      renewBeforeSeconds: 86400
      caDurationSeconds: 31536000
  config:
    heartbeatPeriodMilliseconds: 100
    electionTimeoutMilliseconds: 1000
    snapshotEntries: 5000
    quotaBackendBytes: 2147483648
    maxRequestBytes: 1048576
    autoCompactionMode: periodic
    autoCompactionRetention: 1h
    logLevel: info
    extra:
      - name: max-key-bytes
        value: "512"
      - name: max-connections
        value: "2000"
  services:
    client:
      type: LoadBalancer
      labels:
        team: storage
      annotations:
        example.com/internal: "true"
  podTemplate:
    metadata:
      labels:
        team: storage
      annotations:
        example.com/team: storage
    spec:
      terminationGracePeriodSeconds: 60
      containers:
        - name: concord
          env:
            - name: NODE_OPTIONS
              value: --max-old-space-size=2048
  podDisruptionBudget:
    enabled: true
  recovery:
    memberReplacement:
      enabled: false
      restartThreshold: 10
  updateStrategy:
    type: Rolling
    minReadySeconds: 5
  maintenanceWindows:
    - schedule: "0 2 * * 6"
      timeZone: Europe/Berlin
      durationSeconds: 7200
  continuousBackup:
    destination:
      s3:
        bucket: production-backups
        prefix: prod/continuous
        endpoint: https://s3.example.com
        region: eu-central-1
        credentialsSecretRef:
          name: backup-credentials
    wholePeriodSeconds: 21600
    retentionSeconds: 604800
  progressDeadlineSeconds: 900
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: by-hand
spec:
  replicas: 3
  config:
    autoCompactionMode: revision
    autoCompactionRetention: "1000"
  scheduling:
    antiAffinity: Disabled
  updateStrategy:
    type: OnDelete
  continuousBackup:
    destination:
      volume:
        claimName: backups
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: given-authorities
spec:
  replicas: 3
  tls:
    client:
      issuerRef:
        name: company
        kind: ClusterIssuer
        group: cert-manager.io
      serverSecretRef:
        name: concord-server
    peer:
      caSecretRef:
        name: company-ca
  fencedMembers:
    - given-authorities-m2
  paused: true
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: demo-restored
spec:
  replicas: 3
  bootstrap:
    restore:
      backupRef:
        name: before-the-upgrade
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: demo-past
spec:
  replicas: 3
  bootstrap:
    restore:
      destination:
        s3:
          bucket: my-backups
          credentialsSecretRef:
            name: backup-credentials
      path: default/demo/continuous/
      toTime: "2026-12-17T12:00:00Z"
      keepRevisions: true
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: demo-again
spec:
  replicas: 3
  bootstrap:
    restore:
      volumeClaimNames:
        - data-demo-m1
        - data-demo-m2
---
apiVersion: concord.io/v1alpha1
kind: ConcordBackup
metadata:
  name: before-the-upgrade
spec:
  clusterRef:
    name: demo
  destination:
    volume:
      claimName: backups
---
apiVersion: concord.io/v1alpha1
kind: ConcordBackup
metadata:
  name: by-the-way
spec:
  clusterRef:
    name: demo
  destination:
    s3:
      bucket: my-backups
      prefix: prod
      credentialsSecretRef:
        name: backup-credentials
  verify: true
  timeoutSeconds: 600
  backoffLimit: 2
  deletionPolicy: Delete
---
apiVersion: concord.io/v1alpha1
kind: ConcordBackupSchedule
metadata:
  name: hourly
spec:
  clusterRef:
    name: demo
  schedule: "0 * * * *"
  timeZone: Europe/Berlin
  immediate: true
  suspend: false
  verify: true
  timeoutSeconds: 600
  backoffLimit: 2
  retention:
    keepLast: 24
    keepDaily: 7
    keepWeekly: 4
    keepMonthly: 12
    maxAgeSeconds: 31536000
  destination:
    s3:
      bucket: my-backups
      region: eu-central-1
      credentialsSecretRef:
        name: backup-credentials
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: back-to-noon
spec:
  clusterRef:
    name: demo
  restore:
    toTime: "2026-12-17T12:00:00Z"
    confirmClusterID: 3f0c9e5d1a2b4c68
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: back-to-the-backup
spec:
  clusterRef:
    name: demo
  restore:
    backupRef:
      name: before-the-upgrade
    confirmClusterID: 3f0c9e5d1a2b4c68
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: restart
spec:
  clusterRef:
    name: demo
  rollingRestart:
    members:
      - demo-m1
  ttlSecondsAfterFinished: 3600
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: lead
spec:
  clusterRef:
    name: demo
  transferLeader:
    to: demo-m2
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: replace
spec:
  clusterRef:
    name: demo
  replaceMember:
    name: demo-m3
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: new-keys
spec:
  clusterRef:
    name: demo
  rotateCA:
    overlapSeconds: 60
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: compact
spec:
  clusterRef:
    name: demo
  compact:
    revision: 7
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: compare
spec:
  clusterRef:
    name: demo
  checkConsistency: {}
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: the-last-one
spec:
  clusterRef:
    name: demo
  recoverQuorum:
    confirmClusterID: 3f0c9e5d1a2b4c68
    survivor: demo-m1
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: sealed
spec:
  access: { mode: Observe }
  recovery:
    memberReplacement: { unreachableSeconds: 900 }
  tls:
    client:
      copies:
        - { namespace: shop, secretName: concord-client }
  bootstrap:
    restore:
      backupRef: { name: sealed }
      sealKeySecretRef: { name: backup-seal }
      allowUnsealed: true
---
apiVersion: concord.io/v1alpha1
kind: ConcordBackup
metadata:
  name: sealed
spec:
  clusterRef: { name: demo }
  destination:
    s3:
      bucket: my-backups
      serviceAccountName: backups
      caSecretRef: { name: bucket-ca }
    sealKeySecretRef: { name: backup-seal }
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: disarm
spec:
  clusterRef: { name: demo }
  disarmAlarms: {}
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: raise
spec:
  clusterRef: { name: demo }
  raiseMachineVersion: {}
---
apiVersion: concord.io/v1alpha1
kind: ConcordTenant
metadata:
  name: shop
spec:
  clusterRef: { name: demo }
  prefix: shop/
  limits: { keys: 100000, bytes: 100Mi, requestsPerSecond: 2000 }
  namespaces: [shop]
---
apiVersion: concord.io/v1alpha1
kind: ConcordUser
metadata:
  name: web
spec:
  clusterRef: { name: demo, namespace: default }
  tenant: shop
  permissions:
    - { prefix: shop/orders/, access: [Read, Write, Delete] }
    - { key: shop/config, access: [Read] }
    - { range: { start: shop/a, end: shop/b }, access: [Read] }
  serviceAccounts: [web]
  token: { enabled: true, rotationPeriodSeconds: 86400, overlapSeconds: 3600 }
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: adopting
spec:
  replicas: 1
  commonLabels:
    team: payments
  storage:
    retentionPolicy:
      whenRecreated: Adopt
  backupPods:
    annotations:
      sidecar.istio.io/inject: "false"
    nodeSelector:
      pool: batch
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: recovering
spec:
  bootstrap:
    recover:
      destinations:
        - s3: { bucket: my-backups, prefix: prod, credentialsSecretRef: { name: backup-credentials } }
          sealKeySecretRef: { name: backup-seal }
        - volume: { claimName: backups }
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: compacting
spec:
  replicas: 1
  image:
    tag: 0.7.0
  backupDrill:
    periodSeconds: 86400
  config:
    autoCompactionRetention: 24h
    autoCompactionWhenFull: true
---
apiVersion: concord.io/v1alpha1
kind: ConcordUser
metadata:
  name: own-token
spec:
  clusterRef: { name: demo }
  permissions:
    - { prefix: shop/, access: [Read] }
  token:
    secretRef: { name: web-token }
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: strict
spec:
  replicas: 1
  access: { unknownCertificates: Reject }
  storage:
    retentionPolicy:
      whenRecreated: StartEmpty
---
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: as-it-was
spec:
  access: { unknownCertificates: Allow }
  bootstrap:
    restore:
      destination:
        volume: { claimName: backups }
      path: default/demo/continuous/
      toTime: "2026-12-17T12:00:00Z"
      skipLaterRevocations: true
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: back-without-revocations
spec:
  clusterRef: { name: demo }
  restore:
    toTime: "2026-12-17T12:00:00Z"
    skipLaterRevocations: true
    confirmClusterID: 3f0c9e5d1a2b4c68
---
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: full-backup
spec:
  clusterRef: { name: demo }
  fullBackup: {}
