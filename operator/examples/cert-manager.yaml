# Gets both CAs from cert-manager. The issuer must be able to sign a CA certificate, which a CA or Vault issuer can, and
# an ACME issuer cannot.
apiVersion: concord.io/v1alpha1
kind: ConcordCluster
metadata:
  name: demo
spec:
  tls:
    client:
      issuerRef:
        name: company
    peer:
      issuerRef:
        name: company
