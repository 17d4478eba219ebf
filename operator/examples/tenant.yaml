# A team's share of the cluster demo. The team creates its ConcordUsers itself, in the namespace shop, with `tenant: shop`.
apiVersion: concord.io/v1alpha1
kind: ConcordTenant
metadata:
  name: shop
spec:
  clusterRef: { name: demo }
  prefix: shop/
  limits: { keys: 100000, bytes: 100Mi, requestsPerSecond: 2000 }
  namespaces: [shop]
