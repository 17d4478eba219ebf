# Point-in-time recovery to noon from the cluster's continuous backup. The address and CAs stay the same.
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: back-to-noon
spec:
  clusterRef:
    name: demo
  restore:
    toTime: "2026-12-17T12:00:00Z"
    # `kubectl get concord demo -o wide` shows the cluster ID.
    confirmClusterID: "3f0c9e5d1a2b4c68"
---
# A rolling restart of all members, with the leader last. The TTL does not apply while a GitOps tool tracks it.
apiVersion: concord.io/v1alpha1
kind: ConcordOperation
metadata:
  name: restart
spec:
  clusterRef:
    name: demo
  rollingRestart: {}
  ttlSecondsAfterFinished: 3600
