apiVersion: v1
kind: Namespace
metadata:
  name: databases
  annotations:
    # Argo CD creates the namespace through CreateNamespace instead. If it managed this object, a sync that starts
    # while the namespace is being deleted would leave it out, and fail until its last retry.
    argocd.argoproj.io/hook: Skip
