# A tenant of the cluster `demo`. Its team creates its own ConcordUsers in the `shop` namespace, with `tenant: shop`.
apiVersion: concord.io/v1alpha1
kind: ConcordTenant
metadata:
  name: shop
spec:
  clusterRef: { name: demo }
  prefix: shop/
  limits: { keys: 100000, bytes: 100Mi, requestsPerSecond: 2000 }
  namespaces: [shop]
