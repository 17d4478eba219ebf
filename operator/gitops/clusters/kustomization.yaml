apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: databases
resources:
  - namespace.yaml
  # Add the Secret backup-credentials here, encrypted or as a reference to your secret store.
  - demo.yaml
# These keep the service running when its Application or Kustomization is deleted. Without them, a protected cluster
# would stay, but lose its users, Secrets and schedules.
commonAnnotations:
  argocd.argoproj.io/sync-options: Delete=false
  kustomize.toolkit.fluxcd.io/prune: disabled
