# This overlay as values for Helm. Copy it, and set your own image, storage class and sizes.
image:
  repository: registry.example.com/strandline
storage:
  size: 200Gi
resources:
  requests:
    cpu: "2"
    memory: 4Gi
  limits:
    memory: 4Gi
minReadySeconds: 30
separateNodes: true
networkPolicy:
  enabled: true
# Needs the Prometheus operator.
monitoring:
  enabled: true
dashboard:
  enabled: true
