# Install with `kubectl apply -k charts`, or use this as a base for overlays that set `namespace`, `images` or patches.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
resources:
  - concord-operator.yaml
