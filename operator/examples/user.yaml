# An application with its own permissions. The operator writes its token to the Secret `web-concord`.
apiVersion: concord.io/v1alpha1
kind: ConcordUser
metadata:
  name: web
spec:
  clusterRef: { name: demo }
  permissions:
    - { prefix: orders/, access: [Read, Write, Delete] }
    - { key: config/web, access: [Read] }
