# Recreates the deleted cluster of production.yaml at the same address, with its data as of noon. `path` is the former
# `status.continuousBackup.path` without its last folder, the cluster ID: <prefix>/<namespace>/<name>/continuous/.
# You can remove `bootstrap` once the cluster is Ready.
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: production
spec:
  bootstrap:
    restore:
      toTime: "2026-12-17T12:00:00Z"
      path: default/production/continuous/
      destination:
        s3:
          bucket: production-backups
          region: eu-central-1
          credentialsSecretRef:
            name: backup-credentials
