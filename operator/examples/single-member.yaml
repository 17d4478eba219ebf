# A single member for development. It tolerates no failures. Set `replicas: 3` to make it highly available.
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: demo-single
spec:
  replicas: 1
  storage:
    retentionPolicy:
      whenDeleted: Delete
