# The operator. Its CRDs are part of the chart. They and all clusters are kept when this Application is deleted.
apiVersion: argoproj.io/v1alpha1
kind: Application
metadata:
  name: concord-operator
  namespace: argocd
spec:
  project: default
  source:
    # Your copy of the Concord repository, at the commit that you built the image from.
    repoURL: https://git.example.com/concord.git
    targetRevision: your-tag
    path: charts/concord-operator
    helm:
      valuesObject:
        image:
          repository: registry.example.com/concord
          tag: your-tag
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
# The clusters, from your own repository. Start with a copy of operator/gitops/clusters. With
# operator/gitops/argocd-health.lua in the argocd-cm ConfigMap, this Application is Healthy only when they serve and are
# backed up.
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
    # CreateNamespace creates the namespace instead. If Argo CD managed that object, a sync that starts while the
    # namespace is being deleted would leave it out, and fail until its last retry.
    kustomize:
      patches:
        - patch: "{ $patch: delete, apiVersion: v1, kind: Namespace, metadata: { name: databases } }"
  destination:
    server: https://kubernetes.default.svc
    namespace: databases
  syncPolicy:
    automated:
      # Deleting a file by mistake must not delete its cluster.
      prune: false
      selfHeal: true
    syncOptions:
      - CreateNamespace=true
      - ServerSideApply=true
      # Both Applications may be created together, so this one retries until the CRDs exist.
      - SkipDryRunOnMissingResource=true
    retry:
      limit: 10
      backoff:
        duration: 10s
        factor: 2
        maxDuration: 3m
