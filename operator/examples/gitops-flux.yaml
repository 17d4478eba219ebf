# The first two objects belong into the folder `concord/operator` of your repository, clusters into `concord/clusters`.
apiVersion: source.toolkit.fluxcd.io/v1
kind: GitRepository
metadata:
  name: concord
  namespace: flux-system
spec:
  interval: 1h
  url: https://github.com/concord-kv/concord
  ref:
    tag: v0.2.0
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
    replicaCount: 2
    podDisruptionBudget:
      create: true
---
# Ready when the operator runs, and with it its CustomResourceDefinitions.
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
# Ready when every ConcordCluster in it is: what needs a cluster depends on this one.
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
  # A file that is gone by mistake takes no cluster with it.
  prune: false
  wait: true
  sourceRef:
    kind: GitRepository
    name: flux-system
