# Put the first two objects in the `concord/operator` folder of your repository, and a copy of
# operator/gitops/clusters in `concord/clusters`. This needs Flux 2.5 or later.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: concord
  namespace: flux-system
spec:
  interval: 1h
  # Your copy of the Concord repository, at the commit that you built the image from.
  url: https://git.example.com/concord.git
  ref:
    tag: your-tag
---
apiVersion: helm.toolkit.fluxcd.io/v2
kind: HelmRelease
metadata:
  name: concord-operator
  namespace: flux-system
spec:
  interval: 1h
  releaseName: concord-operator
  targetNamespace: concord-system
  chart:
    spec:
      chart: charts/concord-operator
      # The chart can change between two commits that have the same version.
      reconcileStrategy: Revision
      sourceRef:
        kind: GitRepository
        name: concord
  install:
    createNamespace: true
    remediation:
      retries: 3
  upgrade:
    remediation:
      retries: 3
  values:
    image:
      repository: registry.example.com/concord
      tag: your-tag
    replicaCount: 2
    podDisruptionBudget:
      create: true
---
# This is ready once the operator is running and its CRDs are installed.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: concord-operator
  namespace: flux-system
spec:
  interval: 1h
  retryInterval: 1m
  timeout: 5m
  path: ./concord/operator
  prune: true
  wait: true
  sourceRef:
    kind: GitRepository
    name: flux-system
---
# This is ready once its clusters serve and are backed up. Applications that need a cluster can depend on it.
apiVersion: kustomize.toolkit.fluxcd.io/v1
kind: Kustomization
metadata:
  name: concord-clusters
  namespace: flux-system
spec:
  dependsOn:
    - name: concord-operator
  interval: 10m
  retryInterval: 1m
  timeout: 15m
  path: ./concord/clusters
  # Deleting a file by mistake must not delete its cluster.
  prune: false
  wait: true
  healthCheckExprs:
    - apiVersion: concord.io/v1alpha1
      kind: ConcordCluster
      failed: &failed status.conditions.exists(c, c.type + c.status in ['HealthyFalse', 'StalledTrue'])
      current: &current >-
        status.conditions.all(c, !(c.type in ['Ready', 'Healthy']) || c.status == 'True' || c.reason == 'Paused')
    - { apiVersion: concord.io/v1alpha1, kind: ConcordBackup, failed: *failed, current: *current }
    - { apiVersion: concord.io/v1alpha1, kind: ConcordBackupSchedule, failed: *failed, current: *current }
    - { apiVersion: concord.io/v1alpha1, kind: ConcordOperation, failed: *failed, current: *current }
    - { apiVersion: concord.io/v1alpha1, kind: ConcordUser, failed: *failed, current: *current }
    - { apiVersion: concord.io/v1alpha1, kind: ConcordTenant, failed: *failed, current: *current }
  sourceRef:
    kind: GitRepository
    name: flux-system
