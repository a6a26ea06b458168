# Brokers do not use the Kubernetes API, so they need no role and no token.
apiVersion: v1
kind: ServiceAccount
metadata:
  name: strandline
automountServiceAccountToken: false
