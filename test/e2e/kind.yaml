# Several scenarios expect each of three members on its own node.
apiVersion: kind.x-k8s.io/v1alpha4
kind: Cluster
name: concord
nodes:
  - role: control-plane
  - role: worker
  - role: worker
  - role: worker
