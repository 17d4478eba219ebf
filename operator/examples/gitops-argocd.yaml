# The operator. Its CustomResourceDefinitions are part of the chart and stay, with all clusters, when this Application goes.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: concord-operator
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://github.com/concord-kv/concord
    targetRevision: v0.2.0
    path: charts/concord-operator
    helm:
      valuesObject:
        replicaCount: 2
        podDisruptionBudget:
          create: true
  destination:
    server: https://kubernetes.default.svc
    namespace: concord-system
  syncPolicy:
    automated:
      prune: true
      selfHeal: true
    syncOptions:
      - CreateNamespace=true
      - ServerSideApply=true
---
# The clusters, from a repository of yours. With operator/gitops/argocd-health.lua in the ConfigMap argocd-cm, it is Healthy
# when they are Ready, and not before.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: concord-clusters
  namespace: argocd
spec:
  project: default
  source:
    repoURL: https://git.example.com/platform.git
    targetRevision: main
    path: concord/clusters
  destination:
    server: https://kubernetes.default.svc
    namespace: databases
  syncPolicy:
    automated:
      # A file that is gone by mistake takes no cluster with it.
      prune: false
      selfHeal: true
    syncOptions:
      - CreateNamespace=true
      - ServerSideApply=true
      # Both Applications may come at the same time: this one tries again until the operator's kinds are known.
      - SkipDryRunOnMissingResource=true
    retry:
      limit: 10
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 3m
